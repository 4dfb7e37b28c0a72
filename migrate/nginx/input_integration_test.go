//go:build integration

package nginx

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"supercluster/internal/base/fault"
	"supercluster/migrate/conversion"
)

func TestImport_RejectsBadInputWithFileAndLine(t *testing.T) {
	doubling := files{"nginx.conf": "include 0.conf;", "24.conf": "gzip on;"}
	for i := range 24 {
		doubling[fmt.Sprint(i, ".conf")] = fmt.Sprintf("include %d.conf; include %[1]d.conf;", i+1)
	}
	main := func(text string) files { return files{"nginx.conf": text} }
	for name, c := range map[string]struct {
		files     files
		at, words string
	}{
		"open block":         {main("http {\n server {\n listen 80;\n}\n"), "nginx.conf:1:", "not closed"},
		"extra brace":        {main("server {\n}\n}\n"), "nginx.conf:3:", `unexpected "}"`},
		"last semicolon":     {main("server {\n listen 80\n}\n"), "nginx.conf:2:", "not terminated"},
		"inner semicolon":    {main("location / {\n proxy_pass http://a\n deny all;\n}\n"), "nginx.conf:2:", "wrong number"},
		"swallowed rule":     {main("location / {\n sendfile on\n deny all;\n}\n"), "nginx.conf:2:", "not terminated"},
		"swallowed location": {main("server {\n server_name a\n location / { deny all; }\n}\n"), "nginx.conf:2:", "cannot have a block"},
		"open quote":         {main("server {\n\n return 200 'a;\n}\n"), "nginx.conf:3:", "not terminated"},
		"template":           {main("server {\n listen {{ port }};\n}\n"), "nginx.conf:2:", `unexpected "{"`},
		"in an include":      {files{"nginx.conf": "include a.conf;", "a.conf": "\r\n\r\nroot;"}, "a.conf:3:", "wrong number"},
		"cycle":              {files{"nginx.conf": "include a.conf;", "a.conf": "\ninclude ./*.conf;"}, "a.conf:2:", "include cycle"},
		"doubling includes":  {doubling, ".conf:1:", "more than 100000 directives"},
		"nesting":            {main(strings.Repeat("location / {", 1000)), "nginx.conf:1:", "levels deep"},
		"UTF-16":             {main("s\x00e\x00"), "nginx.conf:1:", "UTF-16"},
		"empty":              {main("# nothing\n"), "nginx.conf:1:", "no directives"},
		"absent":             {files{}, "cannot read ", "nginx.conf: no such file"},
		"too large":          {main(strings.Repeat("#", maxBytes+1)), "nginx.conf:1:", "16 MiB"},
		"10 MB of locations": {main(strings.Repeat("location /a { return 200; }\n", 10<<20/28)), "nginx.conf:50001:", "more than 100000 directives"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, err := Import(filepath.Join(writeFiles(t, c.files), "nginx.conf"), conversion.Options{})
			if !fault.Is(err, fault.Invalid) || !strings.Contains(err.Error(), c.at) || !strings.Contains(err.Error(), c.words) {
				t.Errorf("got %v, want an error at %s with %q", err, c.at, c.words)
			}
		})
	}
}

func TestImport_ReadsTenMegabytes(t *testing.T) {
	r := convert(t, strings.Repeat("# "+strings.Repeat("-", 1021)+"\n", 10<<10)+"location / { proxy_pass http://app; }")
	r.wantRoutes("app")
	if line := r.Directives[0].Line; line != 10<<10+1 {
		t.Errorf("the location is at line %d", line)
	}
}
