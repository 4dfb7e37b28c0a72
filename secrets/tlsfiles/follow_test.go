package tlsfiles

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/test/testutil/bubble"
	"supercluster/test/testutil/testio"
)

// followed is an Identity that runs in the virtual time of a bubble.
type followed struct {
	*Identity
	log *bytes.Buffer
}

func follow(t *testing.T, f Files) *followed {
	t.Helper()
	id, err := Load(f, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	x := &followed{id, &bytes.Buffer{}}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- id.Run(ctx, slog.New(slog.NewTextHandler(x.log, nil))) }()
	t.Cleanup(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	return x
}

// shows wants a listener, and a client, with the certificate of a name.
func (x *followed) shows(t *testing.T, name string) {
	t.Helper()
	server, err := x.Server().GetConfigForClient(nil)
	if err != nil {
		t.Fatal(err)
	}
	client, err := x.Client().GetClientCertificate(nil)
	if err != nil {
		t.Fatal(err)
	}
	if of := Names(server.Certificates[0].Leaf)[0]; of != name {
		t.Errorf("the listener shows the certificate of %s, want %s", of, name)
	}
	if of := Names(client.Leaf)[0]; of != name {
		t.Errorf("the client shows the certificate of %s, want %s", of, name)
	}
}

func replace(t *testing.T, from, to string) {
	t.Helper()
	data := testio.ReadFile(t, from)
	testio.WriteFile(t, to, data)
}

// TestRun_TakesWhatFits replaces files as people and programs do. None is used before it fits, and the listener that was
// made at the start shows it within a minute.
func TestRun_TakesWhatFits(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		now = time.Now()
		a, b := newAuthority(t), newAuthority(t)
		one, three := a.valid("one"), b.valid("three")
		f := a.valid("n1")
		x := follow(t, f)
		x.shows(t, "n1")

		replace(t, one.Cert, f.Cert) // the key is still on its way
		time.Sleep(time.Minute)
		x.shows(t, "n1")
		if err := x.Refused(); err == nil || !strings.Contains(x.log.String(), "are invalid; continuing with the previous ones") {
			t.Errorf("half a pair: %v, log %s", err, x.log)
		}
		if n := strings.Count(x.log.String(), "level=ERROR"); n != 1 {
			t.Errorf("the log has %d errors in a minute, want one", n)
		}
		replace(t, one.Key, f.Key)
		time.Sleep(time.Minute)
		x.shows(t, "one")
		if err := x.Refused(); err != nil {
			t.Errorf("a whole pair: %v", err)
		}

		if err := os.WriteFile(f.Cert, nil, 0o600); err != nil { // as a full disk leaves it
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		x.shows(t, "one")
		replace(t, one.Cert, f.Cert) // as it was
		time.Sleep(time.Minute)
		if err := x.Refused(); err != nil {
			t.Errorf("the files as they were: %v", err)
		}

		// A CA too, and what a process that refuses it says.
		x.mu.Lock()
		x.Accept = func(next *Identity) error { return next.CheckPeer(time.Now()) }
		x.mu.Unlock()
		replace(t, three.Cert, f.Cert)
		replace(t, three.Key, f.Key)
		time.Sleep(time.Minute)
		x.shows(t, "one")
		replace(t, three.CA, f.CA)
		time.Sleep(time.Minute)
		x.shows(t, "three")
		roots := x509.NewCertPool()
		roots.AddCert(b.Leaf)
		if server, _ := x.Server().GetConfigForClient(nil); !server.ClientCAs.Equal(roots) || !x.CAs().Equal(roots) {
			t.Error("the CA is not that of the new file")
		}
	})
}

// TestRun_NotWhileItIsWritten: of a file that grows no part is used, however well it parses.
func TestRun_NotWhileItIsWritten(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		now = time.Now()
		a, b := newAuthority(t), newAuthority(t)
		f := a.valid("n1")
		x := follow(t, f)
		both := testio.ReadFile(t, filepath.Join(b.dir, "ca.pem"))
		old := testio.ReadFile(t, f.CA)
		if err := os.WriteFile(f.CA, both, 0o600); err != nil { // the first certificate of two is there
			t.Fatal(err)
		}
		time.Sleep(lookEvery + time.Second)
		roots := x509.NewCertPool()
		roots.AddCert(a.Leaf)
		if !x.CAs().Equal(roots) {
			t.Fatal("half of the CA file is in use")
		}
		testio.WriteFile(t, f.CA, append(both, old...))
		time.Sleep(time.Minute)
		if roots.AddCert(b.Leaf); !x.CAs().Equal(roots) {
			t.Error("the CA file is whole and not in use")
		}
	})
}

// TestRun_SymbolicLinks swaps a folder as Kubernetes does: the files are links into ..data, a link that is renamed.
func TestRun_SymbolicLinks(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		now = time.Now()
		a := newAuthority(t)
		dir := t.TempDir()
		mount := func(version string, from Files) {
			folder := filepath.Join(dir, version)
			if err := os.Mkdir(folder, 0o700); err != nil {
				t.Fatal(err)
			}
			for name, path := range map[string]string{"tls.crt": from.Cert, "tls.key": from.Key, "ca.crt": from.CA} {
				replace(t, path, filepath.Join(folder, name))
			}
			link := filepath.Join(dir, "..data_tmp")
			if err := errors.Join(os.Symlink(version, link), os.Rename(link, filepath.Join(dir, "..data"))); err != nil {
				t.Fatal(err)
			}
		}
		mount("..1", a.valid("n1"))
		f := Files{Cert: filepath.Join(dir, "tls.crt"), Key: filepath.Join(dir, "tls.key"), CA: filepath.Join(dir, "ca.crt")}
		for _, path := range []string{f.Cert, f.Key, f.CA} {
			if err := os.Symlink(filepath.Join("..data", filepath.Base(path)), path); err != nil {
				t.Fatal(err)
			}
		}
		x := follow(t, f)
		mount("..2", a.valid("next"))
		time.Sleep(time.Minute)
		x.shows(t, "next")
	})
}

// TestReload takes files at once, from other paths too, and leaves what is in use when they do not fit.
func TestReload(t *testing.T) {
	now = time.Now()
	a := newAuthority(t)
	f, other := a.valid("n1"), a.valid("other")
	id, err := Load(f, now)
	if err != nil {
		t.Fatal(err)
	}
	x := &followed{Identity: id}
	if err := id.Reload(other); err != nil {
		t.Fatal(err)
	}
	x.shows(t, "other")
	if err := id.Reload(Files{Cert: f.Cert, Key: other.Key, CA: f.CA}); !fault.Is(err, fault.Invalid) || id.Refused() == nil {
		t.Errorf("error = %v, want an invalid one that is remembered", err)
	}
	x.shows(t, "other")
}

// TestClientConfig_Follows: a client that connects again shows what its files hold then, and the last that was whole if they hold half.
func TestClientConfig_Follows(t *testing.T) {
	now = time.Now()
	a := newAuthority(t)
	id, err := Load(a.valid("server"), now)
	if err != nil {
		t.Fatal(err)
	}
	f, next := a.valid("client"), a.valid("next")
	client, err := ClientConfig(f, now)
	if err != nil {
		t.Fatal(err)
	}
	client.ServerName = "server"
	shows := func(want string) {
		t.Helper()
		if names, err := handshake(t, id.Server(), client); err != nil || names[0] != want {
			t.Errorf("the client shows %q (%v), want %s", names, err, want)
		}
	}
	shows("client")
	replace(t, next.Cert, f.Cert)
	shows("client")
	replace(t, next.Key, f.Key)
	shows("next")
	if err := os.Remove(f.Key); err != nil { // the next one is on its way
		t.Fatal(err)
	}
	shows("next")
}

// TestServer_NoTickets: with a ticket a client would come back without its chain being looked at.
func TestServer_NoTickets(t *testing.T) {
	now = time.Now()
	a := newAuthority(t)
	id, err := Load(a.valid("server"), now)
	if err != nil {
		t.Fatal(err)
	}
	own := a.valid("client")
	client, err := ClientConfig(own, now)
	if err != nil {
		t.Fatal(err)
	}
	client.ServerName, client.ClientSessionCache = "server", tls.NewLRUClientSessionCache(1)
	server := id.Server()
	for range 2 {
		state, err := connect(t, server, client)
		if err != nil {
			t.Fatal(err)
		}
		if state.DidResume {
			t.Error("a session was resumed")
		}
	}
}

// TestSoon: a year's certificate is renewed in its last month, a day's in its last hours.
func TestSoon(t *testing.T) {
	now := time.Now()
	for _, tt := range []struct {
		life, left time.Duration
		want       bool
	}{
		{365 * 24 * time.Hour, 31 * 24 * time.Hour, false},
		{365 * 24 * time.Hour, 29 * 24 * time.Hour, true},
		{24 * time.Hour, 9 * time.Hour, false},
		{24 * time.Hour, 7 * time.Hour, true},
		{24 * time.Hour, -time.Hour, true},
	} {
		until := now.Add(tt.left)
		if got := (Ends{From: until.Add(-tt.life), Until: until}).Soon(now); got != tt.want {
			t.Errorf("%v of %v left: soon is %v", tt.left, tt.life, got)
		}
	}
}
