package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"supercluster/test/testutil/testio"
)

func TestPath(t *testing.T) {
	for _, tt := range []struct{ home, path, want string }{
		{"/home/ann", "~", "/home/ann"},
		{"/home/ann", "~/", "/home/ann"},
		{"/home/ann", "~/sc/data", "/home/ann/sc/data"},
		{"/home/ann", "a/~/b", "a/~/b"},
		{"/home/ann", "./~/b", "./~/b"},
		{"/home/ann", "", ""},
		{"/home/ann", "~notes.txt", "~notes.txt"},
		{"/home/ann", "~bob/sc", `error: "~bob/sc": ~user paths are not supported: use the full path, or ./~bob/sc for a directory with that name`},
		{"", "~/sc", `error: "~/sc" refers to the home directory, but HOME is not set to one: use the full path`},
		{"", "/sc", "/sc"},
	} {
		t.Setenv("HOME", tt.home)
		got, err := Path(tt.path)
		if err != nil {
			got = "error: " + err.Error()
		}
		if got != tt.want {
			t.Errorf("HOME=%s, %q: %s, want %s", tt.home, tt.path, got, tt.want)
		}
	}
}

// Each key that names a file takes ~/, in a file, in the environment and as a flag; so does the name of the file.
func TestLoad_Home(t *testing.T) {
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Chdir(t.TempDir())
	testio.WriteFile(t, filepath.Join(home, "c.yaml"), "data-dir: ~/a\ntls: {cert: ~/b}\n")
	s, _, err := Load(Sources{File: "~/c.yaml", Env: []string{"SUPERCLUSTER_TLS_KEY=~/c"}, Flags: map[string][]string{"identity-dir": {"~/d"}}})
	if err != nil {
		t.Fatal(err)
	}
	got := strings.Join([]string{s.DataDir, s.TLS.Cert, s.TLS.Key, s.Identity.Dir}, " ")
	if want := strings.ReplaceAll("~/a ~/b ~/c ~/d", "~", home); got != want {
		t.Errorf("%s, want %s", got, want)
	}
	for _, f := range Fields() {
		names := strings.Contains(f.Doc, "irectory ") || strings.Contains(f.Doc, "ile with")
		if err := f.set(&s, []string{"~bob/x"}); names && err == nil {
			t.Errorf("%s takes ~bob/x", f.Key)
		}
	}
	if err := os.MkdirAll("~/a", 0o700); err != nil {
		t.Fatal(err)
	}
	if s, _, err = Load(Sources{File: "~/c.yaml"}); err == nil || !strings.Contains(err.Error(), "./~/a") {
		t.Errorf("the data in a folder named ~ is left for %s (%v)", s.DataDir, err)
	}
}
