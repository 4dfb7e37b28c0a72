package engine

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"mime/multipart"
	"slices"
	"strings"
	"testing"
)

// Whatever the names and values contain, mime/multipart reads the same fields from the result that were written.
func TestWithPlainNames_Property(t *testing.T) {
	for seed := range uint64(500) {
		random := rand.New(rand.NewPCG(seed, 0))
		text := func(pieces ...string) string {
			var b strings.Builder
			for range 1 + random.IntN(5) {
				b.WriteString(pieces[random.IntN(len(pieces))])
			}
			return b.String()
		}
		var body bytes.Buffer
		var want, got [][2]string
		for range 1 + random.IntN(4) {
			name, value := text("a", `"`, `\`, ";", " ", "ß", "*"), text("", "b", "*", "\r\n", "\n", "--", "\r\n--XbXa")
			var escaped strings.Builder
			for _, c := range []byte(name) {
				fmt.Fprintf(&escaped, "%%%02X", c)
			}
			encoded := "=utf-8''" + escaped.String()
			forms := []string{`name="` + quoteName.Replace(name) + `"`, "name*" + encoded, "name*0*" + encoded}
			fmt.Fprintf(&body, "--XbX\r\nContent-Disposition: form-data; %s\r\n\r\n%s\r\n", forms[random.IntN(len(forms))], value)
			want = append(want, [2]string{name, value})
		}
		body.WriteString("--XbX--\r\n")

		result, ok := withPlainNames("multipart/form-data; boundary=XbX", body.Bytes())
		parts := multipart.NewReader(bytes.NewReader(result), "XbX")
		for part, err := parts.NextPart(); err == nil; part, err = parts.NextPart() {
			value, _ := io.ReadAll(part)
			got = append(got, [2]string{part.FormName(), string(value)})
		}
		if !ok || !slices.Equal(got, want) {
			t.Fatalf("seed %d: got %q, want %q", seed, got, want)
		}
	}
}
