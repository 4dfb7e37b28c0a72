package xdsrelay

import (
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"supercluster/test/testutil/testio"
)

func TestParseAddress(t *testing.T) {
	t.Chdir("/")
	for text, want := range map[string]string{
		"unix:/run/x.sock": "unix:///run/x.sock", "unix:///run/x.sock": "unix:///run/x.sock", "unix:x.sock": "unix:///x.sock",
		"127.0.0.1:8510": "127.0.0.1:8510", "[::1]:1": "[::1]:1", "localhost:1": "localhost:1",
		":8510": "", "0.0.0.0:8510": "", "[::]:1": "", "192.0.2.1:1": "", "relay.example:1": "", "127.0.0.1": "", "127.0.0.1:65536": "",
		"": "", "/run/x.sock": "", "unix:": "", "unix:/run/": "", "unix:@x": "", "unix://host/x": "", "unix:/a b": "", "unix:/a%20": "",
		"unix:/" + strings.Repeat("x", maxSocketPath): "",
	} {
		if got, err := ParseAddress("--listen", text); got.String() != want || (err == nil) != (want != "") {
			t.Errorf("%q: got %q and %v, want %q", text, got, err, want)
		}
	}
}

func TestListen_Socket(t *testing.T) {
	a := Address{Socket: filepath.Join(t.TempDir(), "x.sock")}
	crashed, err := net.ListenUnix("unix", &net.UnixAddr{Name: a.Socket})
	if err != nil {
		t.Fatal(err)
	}
	crashed.SetUnlinkOnClose(false)
	if _, err := a.Listen(t.Context(), 0o600); err == nil || !strings.Contains(err.Error(), "another process") {
		t.Errorf("a socket that is in use: %v", err)
	}
	_ = crashed.Close()
	for _, mode := range []fs.FileMode{0o600, 0o660} {
		l, err := a.Listen(t.Context(), mode)
		if err != nil {
			t.Fatal(err)
		}
		if info, err := os.Stat(a.Socket); err != nil || info.Mode() != fs.ModeSocket|mode {
			t.Errorf("got %v and %v, want the mode %v", info, err, mode)
		}
		_ = l.Close()
		if left, _ := os.ReadDir(filepath.Dir(a.Socket)); len(left) > 0 {
			t.Errorf("files remain: %v", left)
		}
	}
	testio.WriteFile(t, a.Socket, "")
	if _, err := a.Listen(t.Context(), 0o600); err == nil || !strings.Contains(err.Error(), "not a socket") {
		t.Errorf("a regular file: %v", err)
	}
}
