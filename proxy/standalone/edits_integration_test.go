//go:build integration

package standalone

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"supercluster/region/record"
	"supercluster/test/testutil/testio"
)

func TestEdits_EqualANewStart(t *testing.T) {
	edits := [][2]string{
		{"[h", "[hh"},
		{"[h", "[x"},
		{"service: web", "service: api"},
		{"[h", "[!h"},
		{"name: r", "name: q"},
		{"---\n", ""},
		{"---\n", "---\n---\n"},
		{"kind: route", "# note\nkind: route"},
		{"port: 1", "port: 2"},
		{"name: r1", "name: r0"},
		{"service: web", "service: &s web"},
		{"service: web", "service: *s"},
		{"&s web", "&s api"},
		{"service: web\n", "answer:\n  status: 200\n  body: |+\n    ---\n\n"},
		{"\n---", "\n\n---"},
		{"---", "--- "},
		{"hosts", "namespace: x\nhosts"},
	}
	partial := 0
	for seed := range uint64(10) {
		rng, dir, text := rand.New(rand.NewPCG(seed, 0)), t.TempDir(), routes(15)
		save := func(text string) {
			testio.WriteFile(t, filepath.Join(dir, "a.yaml"), strings.ReplaceAll(text, "\n", []string{"\n", "\r\n"}[seed%2]))
		}
		save(text)
		testio.WriteFile(t, filepath.Join(dir, "b.yaml"), "{kind: route, name: r3, hosts: ['*'], service: web}")
		r, err := open(dir)
		if err != nil {
			t.Fatal(err)
		}
		for range 25 {
			at, edit := rng.IntN(len(text)), edits[rng.IntN(len(edits))]
			next := text[:at] + strings.Replace(text[at:], edit[0], edit[1], 1)
			save(next)
			fresh, want := open(dir)
			if got := r.reload(); fmt.Sprint(got) != fmt.Sprint(want) {
				t.Fatalf("seed %d: error %v, want %v\n%s", seed, got, want, next)
			}
			if want != nil {
				continue
			}
			if !maps.EqualFunc(r.store.records, fresh.store.records, func(a, b record.Record) bool { return bytes.Equal(a.Value, b.Value) }) {
				t.Fatalf("seed %d: the records differ after %q\n%s", seed, edit, next)
			}
			if slices.ContainsFunc(r.current.Warnings, func(w string) bool { return !slices.Contains(fresh.current.Warnings, w) }) {
				t.Fatalf("seed %d: warnings %q, want some of %q", seed, r.current.Warnings, fresh.current.Warnings)
			}
			if text = next; r.current.partial {
				partial++
			}
		}
	}
	if partial < 50 {
		t.Errorf("only %d reloads were partial", partial)
	}
}
