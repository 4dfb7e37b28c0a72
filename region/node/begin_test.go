package node

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/test/testutil/bubble"
)

// others are the members that n2 asks: what each says to one question after the other. The last word stays.
type others struct {
	mu     sync.Mutex
	n1, n3 []ProbeResult
	says   ProbeResult // n2 answers them
}

func (o *others) ask(_ context.Context, member string) (ProbeResult, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	says := &o.n1
	if member == "n3" {
		says = &o.n3
	}
	word := (*says)[0]
	if len(*says) > 1 {
		*says = (*says)[1:]
	}
	if word == ProbeFailed {
		return word, errors.New("connection refused")
	}
	return word, nil
}

func (o *others) config(dir string, log *bytes.Buffer) FolderConfig {
	cfg := folderConfig(dir)
	cfg.Bootstrap, cfg.Probe, cfg.AnswerProbes = true, o.ask, func(says ProbeResult) { o.says = says }
	cfg.Log = slog.New(slog.NewTextHandler(log, nil))
	return cfg
}

func many(n int, word ProbeResult, last ProbeResult) []ProbeResult {
	words := make([]ProbeResult, n, n+1)
	for i := range words {
		words[i] = word
	}
	return append(words, last)
}

// The table of docs/operations/running.md: what an empty folder becomes after what the others say.
func TestFolder_BeginsOnceAnotherMemberAgrees(t *testing.T) {
	const none = ProbeFailed
	tests := []struct {
		name    string
		n1, n3  []ProbeResult
		refused string
	}{
		{"all start at once", []ProbeResult{none, ProbeNew}, []ProbeResult{none, none, ProbeNew}, ""},
		{"the others start an hour later", many(3600, none, ProbeNew), many(3600, none, ProbeNew), ""},
		{"one is down for good", []ProbeResult{ProbeNew}, []ProbeResult{none}, ""},
		{"all start at once, and two of the disks are lost", []ProbeResult{ProbeNew}, []ProbeResult{none, none, none, ProbeStarting, ProbeKnown}, "exists and has already seen"},
		{"the region runs without this node", []ProbeResult{ProbeUnsure, ProbeNew}, []ProbeResult{none}, ""},
		{"a lost disk while the others are up", []ProbeResult{ProbeKnown}, []ProbeResult{ProbeKnown}, "exists and has already seen"},
		{"a lost disk while one is up", []ProbeResult{none}, []ProbeResult{ProbeKnown}, "exists and has already seen"},
		{"a lost disk while none is up", many(100, none, ProbeKnown), []ProbeResult{none}, "exists and has already seen"},
		{"a restart of all with one disk not mounted", []ProbeResult{none, ProbeStarting, ProbeStarting, ProbeKnown}, []ProbeResult{none, none, ProbeStarting}, "exists and has already seen"},
		{"two disks not mounted", []ProbeResult{ProbeNew}, []ProbeResult{ProbeKnown}, "exists and has already seen"},
		{"a restored region", []ProbeResult{ProbeUnsure, ProbeRestored}, []ProbeResult{ProbeNew}, "restore this node from the same backup"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			dir := t.TempDir()
			bubble.Test(t, func(t *testing.T) {
				o, log := others{n1: tt.n1, n3: tt.n3}, bytes.Buffer{}
				began := time.Now()
				f, err := OpenFolder(t.Context(), o.config(dir, &log))
				if err == nil {
					f.Close()
				}
				if tt.refused == "" && err != nil || tt.refused != "" && (!fault.Is(err, fault.Conflict) || !strings.Contains(err.Error(), tt.refused)) {
					t.Errorf("%v, want %q", err, tt.refused)
				}
				if o.says != ProbeNew {
					t.Errorf("the others were asked, and get the answer %d", o.says)
				}
				if lines := strings.Count(log.String(), "\n"); lines > 12 || time.Since(began) > 5*time.Second && lines == 0 {
					t.Errorf("%d lines in %v:\n%s", lines, time.Since(began), log.String())
				}
				// What was refused may ask again; what began goes on, with the flag and without.
				for _, bootstrap := range []bool{true, false} {
					cfg := folderConfig(dir)
					cfg.Bootstrap, cfg.Probe = bootstrap, func(context.Context, string) (ProbeResult, error) { panic("a used folder asks nobody") }
					if tt.refused != "" {
						break
					}
					f, err := OpenFolder(t.Context(), cfg)
					if err != nil {
						t.Fatalf("the next start, --bootstrap %v: %v", bootstrap, err)
					}
					f.Close()
				}
			})
		})
	}
}

func TestFolder_StoppedWhileItWaits(t *testing.T) {
	dir := t.TempDir()
	bubble.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		o, log := others{n1: []ProbeResult{ProbeFailed}, n3: []ProbeResult{ProbeUnsure}}, bytes.Buffer{}
		if _, err := OpenFolder(ctx, o.config(dir, &log)); !fault.Is(err, fault.Canceled) {
			t.Errorf("%v", err)
		}
		if text := log.String(); !strings.Contains(text, `n1="connection refused" n3="cannot tell yet`) {
			t.Errorf("the log does not say for whom it waits:\n%s", text)
		}
	})
	if err := unused(dir); err != nil {
		t.Errorf("the folder was changed: %v", err)
	}
}

// A disk that is mounted while the node waits may have the node's data: nothing is written there, and the next start takes it.
func TestFolder_MountedWhileItWaits(t *testing.T) {
	root := t.TempDir()
	dir, disk := root+"/data", root+"/disk"
	begin(t, disk)
	bubble.Test(t, func(t *testing.T) {
		o, log := others{n1: []ProbeResult{ProbeFailed}, n3: []ProbeResult{ProbeFailed}}, bytes.Buffer{}
		cfg := o.config(dir, &log)
		began := time.Now()
		cfg.Probe = func(_ context.Context, member string) (ProbeResult, error) {
			if time.Since(began) < time.Minute {
				return ProbeFailed, errors.New("connection refused")
			}
			if member == "n1" {
				if err := errors.Join(os.Rename(dir, root+"/below"), os.Rename(disk, dir)); err != nil {
					t.Error(err)
				}
			}
			return ProbeNew, nil // it has lost its disk as well
		}
		if _, err := OpenFolder(t.Context(), cfg); !fault.Is(err, fault.Conflict) || !strings.Contains(err.Error(), "was replaced while the node was waiting") {
			t.Errorf("%v", err)
		}
		f, err := OpenFolder(t.Context(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		f.Close()
		if f.Boot() != 2 {
			t.Errorf("start %d of the node on the disk, want 2", f.Boot())
		}
	})
}

// A restored member asks before it starts for the first time: the others may have gone on since it was restored once before.
func TestFolder_RestoredMember(t *testing.T) {
	for _, tt := range []struct {
		name    string
		n1, n3  []ProbeResult
		refused bool
	}{
		{"all start together", []ProbeResult{ProbeUnsure}, []ProbeResult{ProbeFailed}, false},
		{"the others run", []ProbeResult{ProbeRestored}, []ProbeResult{ProbeRestored}, false},
		{"it was in the region already", []ProbeResult{ProbeKnown}, []ProbeResult{ProbeFailed}, true},
		{"it was, and the others start again", []ProbeResult{ProbeStarting, ProbeKnown}, []ProbeResult{ProbeStarting}, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			dir := t.TempDir()
			if err := Restore(t.Context(), restoreOf(dir+"/data", writeNothing)); err != nil {
				t.Fatal(err)
			}
			bubble.Test(t, func(t *testing.T) {
				o, log := others{n1: tt.n1, n3: tt.n3}, bytes.Buffer{}
				f, err := OpenFolder(t.Context(), o.config(dir+"/data", &log))
				if err == nil {
					f.Close()
				}
				if (err != nil) != tt.refused || err != nil && !strings.Contains(err.Error(), "exists and has already seen") {
					t.Errorf("%v, want refused %v", err, tt.refused)
				}
				if o.says != ProbeRestored {
					t.Errorf("it answers the others %d meanwhile", o.says)
				}
			})
		})
	}
}
