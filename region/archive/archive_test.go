package archive

//lint:file-ignore SA1019 Users have X25519 keys.

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"

	"supercluster/internal/base/fault"
	"supercluster/test/testutil/tests3"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func accessTo(endpoint, secret string) Access {
	env := map[string]string{"AWS_ENDPOINT_URL": endpoint, "AWS_ACCESS_KEY_ID": tests3.Key, "AWS_SECRET_ACCESS_KEY": secret}
	return Access{Getenv: func(name string) string { return env[name] }}
}

func open(t *testing.T, target string, access Access) *Archive {
	a := must(Open(target, access))
	t.Cleanup(a.Close)
	return a
}

func writing(content []byte) func(io.Writer) (File, error) {
	return func(w io.Writer) (File, error) {
		_, err := w.Write(content)
		return file("a", 0, 10), err
	}
}

func read(ctx context.Context, a *Archive, f File, keys ...age.Identity) ([]byte, error) {
	r, err := a.Get(ctx, f)
	if err == nil {
		r, err = Decrypt(r, keys)
	}
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(r)
}

func wantFault(t *testing.T, err error, kind fault.Kind, text string) {
	t.Helper()
	if !fault.Is(err, kind) || !strings.Contains(err.Error(), text) || strings.Contains(err.Error(), tests3.Secret) {
		t.Errorf("got %v (%v), want %v with %q", err, fault.KindOf(err), kind, text)
	}
}

// TestAccess_NoFallback: with incomplete credentials there is no client, so nothing can be asked for the rest.
func TestAccess_NoFallback(t *testing.T) {
	unused := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("a request was made") }))
	defer unused.Close()
	whole := accessTo(unused.URL, tests3.Secret)
	partial := filepath.Join(t.TempDir(), "credentials")
	must(0, os.WriteFile(partial, []byte("[default]\naws_access_key_id = a\naws_secret_access_key = "+tests3.Secret), 0o600))
	for text, access := range map[string]Access{
		"AWS_SECRET_ACCESS_KEY":       accessTo(unused.URL, ""),
		"AWS_ENDPOINT_URL":            accessTo("", tests3.Secret),
		"must be a URL":               accessTo(strings.Replace(unused.URL, "//", "//a:"+tests3.Secret+"@", 1), tests3.Secret),
		"requires a credentials file": {Getenv: whole.Getenv, Profile: "other"},
		"with endpoint_url":           {Getenv: whole.Getenv, File: partial},
		"cannot read the credentials": {Getenv: whole.Getenv, File: partial + "x"},
	} {
		_, err := Open("s3://backups", access)
		wantFault(t, err, fault.Invalid, text)
	}
}

func TestSweep(t *testing.T) {
	dir := t.TempDir()
	stays := map[string]bool{"upload_20260501T070000.000Z_A.partial": false, "upload_20260501T090000.000Z_A.partial": true, "backup-1.partial": true}
	for name := range stays {
		must(0, os.WriteFile(filepath.Join(dir, name), nil, 0o600))
	}
	must(0, open(t, dir, Access{}).Sweep(t.Context(), second(0)))
	for name, want := range stays {
		if _, err := os.Stat(filepath.Join(dir, name)); (err == nil) != want {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestFilesOfWindows(t *testing.T) {
	wide := func(text string) string { return "\xff\xfe" + strings.Join(strings.Split(text, ""), "\x00") + "\x00" }
	for _, encode := range []func(string) string{wide, func(text string) string { return "\ufeff" + text }} {
		path := filepath.Join(t.TempDir(), "file")
		must(0, os.WriteFile(path, []byte(encode("[default] ; ours\r\nAWS_ACCESS_KEY_ID = 'a#b' # new\r\n")), 0o600))
		if got, err := readProfile(path, "default"); got["aws_access_key_id"] != "a#b" {
			t.Errorf("%q, %v", got, err)
		}
		must(0, os.WriteFile(path, []byte(encode("# key\r\n"+must(age.GenerateX25519Identity()).String()+" \r\n")), 0o600))
		if got, err := Identities(path); len(got) != 1 {
			t.Errorf("%d keys, %v", len(got), err)
		}
	}
}
