package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"supercluster/internal/base/inputfile"
)

func writeLarge(t *testing.T, path string) {
	t.Helper()
	err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, nil, 0o600), os.Truncate(path, inputfile.MaxBytes+1))
	if err != nil {
		t.Fatal(err)
	}
}

func TestFiles_HaveASizeLimit(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("SUPERCLUSTER_SERVER", nowhere)
	rejects := func(args string) {
		t.Helper()
		if text, code := fails(t, strings.Fields(args)...); code != 2 || !strings.Contains(text, "is larger than 16 MiB") {
			t.Errorf("%s: exit %d, %.200q", args, code, text)
		}
	}
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	writeLarge(t, "large")
	rejects("apply -f large")
	rejects("server validate --config large")
	rejects("status --ca large")
	rejects("import verify --old https://" + nowhere + " --new https://127.0.0.1:2 --log large --tls-cert large --tls-key large")
	for _, name := range []string{"contexts.yaml", "credentials.yaml"} {
		home := t.TempDir()
		t.Setenv("XDG_CONFIG_HOME", home)
		writeLarge(t, filepath.Join(home, "supercluster", name))
		rejects("status")
	}
}
