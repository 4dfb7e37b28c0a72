package tlsfiles

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/testio"
)

var now = time.Now().UTC().Truncate(time.Second)

// authority issues certificates for tests, as files.
type authority struct {
	*testca.Authority
	dir string
}

func newAuthority(t *testing.T) *authority {
	t.Helper()
	a := &authority{testca.New(testca.Valid(now.Add(-time.Hour), now.Add(time.Hour))), t.TempDir()}
	testca.Write(filepath.Join(a.dir, "ca"), a.Certificate)
	return a
}

// issue writes a certificate for a name, a SPIFFE id and 127.0.0.1, and gives its files.
func (a *authority) issue(name string, from, to time.Time) Files {
	path := filepath.Join(a.dir, name)
	testca.Write(path, a.Issue(testca.Names(name, "spiffe://test/"+name, "127.0.0.1"), testca.Valid(from, to)))
	return Files{Cert: path + ".pem", Key: path + ".key", CA: filepath.Join(a.dir, "ca.pem")}
}

func (a *authority) valid(name string) Files {
	return a.issue(name, now.Add(-time.Hour), now.Add(time.Hour))
}

func TestLoad_Refusals(t *testing.T) {
	a, other := newAuthority(t), newAuthority(t)
	good := a.valid("n1")
	text := filepath.Join(t.TempDir(), "text")
	testio.WriteFile(t, text, "no PEM here")
	tests := []struct {
		name  string
		files Files
		want  string
	}{
		{"no key", Files{Cert: good.Cert, CA: good.CA}, "the key file is missing"},
		{"no CA", Files{Cert: good.Cert, Key: good.Key}, "the CA file is missing"},
		{"missing file", Files{Cert: good.Cert + "x", Key: good.Key, CA: good.CA}, "cannot use certificate"},
		{"foreign key", Files{Cert: good.Cert, Key: other.valid("n1").Key, CA: good.CA}, "cannot use certificate"},
		{"CA that is text", Files{Cert: good.Cert, Key: good.Key, CA: text}, "contains no PEM certificate"},
		{"CA that is a key", Files{Cert: good.Cert, Key: good.Key, CA: good.Key}, "contains no PEM certificate"},
		{"expired", a.issue("old", now.Add(-2*time.Hour), now.Add(-time.Hour)), "expired at " + now.Add(-time.Hour).Format(time.RFC3339)},
		{"not valid yet", a.issue("new", now.Add(time.Hour), now.Add(2*time.Hour)), "is not valid before"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			_, err := Load(tt.files, now)
			if !fault.Is(err, fault.Invalid) || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("error = %v, want an invalid one with %q", err, tt.want)
			}
		})
	}
	if _, err := Load(good, now); err != nil {
		t.Errorf("good files are refused: %v", err)
	}
}

func TestLoad_UTF16(t *testing.T) {
	files := newAuthority(t).valid("n1")
	for _, path := range []string{files.Cert, files.Key, files.CA} {
		text := testio.ReadFile(t, path)
		wide := "\xff\xfe" + strings.Join(strings.Split(string(text), ""), "\x00") + "\x00"
		testio.WriteFile(t, path, wide)
	}
	if _, err := Load(files, now); err != nil {
		t.Error(err)
	}
}

// TestHandshake checks who can talk to whom, with real handshakes.
func TestHandshake(t *testing.T) {
	a, b := newAuthority(t), newAuthority(t)
	server, err := Load(a.valid("server"), now)
	if err != nil {
		t.Fatal(err)
	}
	own, foreign := a.valid("client"), b.valid("client")
	tests := []struct {
		name  string
		files Files
		ok    bool
	}{
		{"certificate of the CA", own, true},
		{"no certificate", Files{CA: own.CA}, false},
		{"certificate of another CA", Files{Cert: foreign.Cert, Key: foreign.Key, CA: own.CA}, false},
		{"client that trusts another CA", Files{Cert: own.Cert, Key: own.Key, CA: foreign.CA}, false},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			client, err := ClientConfig(tt.files, now)
			if err != nil {
				t.Fatal(err)
			}
			client.ServerName = "server"
			names, err := handshake(t, server.Server(), client)
			if (err == nil) != tt.ok {
				t.Fatalf("handshake error = %v, want success %v", err, tt.ok)
			}
			if tt.ok && !slices.Equal(names, []string{"client", "spiffe://test/client", "127.0.0.1"}) {
				t.Errorf("the server saw the names %q", names)
			}
		})
	}
}

// Server is the listener of the Raft port, and OpenServer that of the API. The workload CA is an
// intermediate of their root.
func TestServer_RejectsWorkloadCertificates(t *testing.T) {
	a := newAuthority(t)
	server, err := Load(a.valid("server"), now)
	if err != nil {
		t.Fatal(err)
	}
	valid := testca.Valid(now.Add(-time.Hour), now.Add(time.Hour))
	intermediate := &testca.Authority{Certificate: a.Issue(valid, func(c *x509.Certificate) {
		c.Subject.CommonName, c.IsCA, c.BasicConstraintsValid, c.KeyUsage = "workload CA", true, true, x509.KeyUsageCertSign
	})}
	for id, rejected := range map[string]bool{
		"spiffe://d/tenant/t/ns/n/service/db": true, "spiffe://d/tenant/t/ns/n/gateway/edge": true, "spiffe://d/ns/n/sa/db": false,
	} {
		leaf := intermediate.Issue(valid, testca.Names("server", id))
		leaf.Certificate = append(leaf.Certificate[:1:1], intermediate.Leaf.Raw)
		for _, listener := range []*tls.Config{server.Server(), server.OpenServer()} {
			_, err := connect(t, listener, &tls.Config{RootCAs: a.Pool(), ServerName: "server", Certificates: []tls.Certificate{leaf}})
			if (err != nil) != rejected || rejected && !strings.Contains(err.Error(), "valid only in the mesh") {
				t.Errorf("%s: %v", id, err)
			}
		}
	}
}

// handshake connects both sides over a socket and gives the names the server saw.
func handshake(t *testing.T, server, client *tls.Config) ([]string, error) {
	t.Helper()
	state, err := connect(t, server, client)
	if err != nil {
		return nil, err
	}
	return Names(state.PeerCertificates[0]), nil
}

// connect gives what the server knows of a connection.
func connect(t *testing.T, server, client *tls.Config) (state tls.ConnectionState, err error) {
	t.Helper()
	listener := testio.Listen(t)
	defer listener.Close()
	done := make(chan struct{})
	go func() {
		defer close(done)
		c, err := tls.Dial("tcp", listener.Addr().String(), client)
		if err == nil {
			_, _ = c.Write([]byte("x"))
			_, _ = c.Read(make([]byte, 1)) // a ticket would come with it
			c.Close()
		}
	}()
	raw, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	s := tls.Server(raw, server)
	if _, err = io.ReadFull(s, make([]byte, 1)); err == nil {
		_, _ = s.Write([]byte("x"))
	}
	s.Close()
	<-done
	return s.ConnectionState(), err
}

func TestClientConfig_HalfACertificateIsRefused(t *testing.T) {
	if _, err := ClientConfig(Files{Cert: "x"}, now); !fault.Is(err, fault.Invalid) {
		t.Errorf("error = %v, want an invalid one", err)
	}
	if config, err := ClientConfig(Files{}, now); err != nil || config.RootCAs != nil {
		t.Errorf("no files: %v, %v; want the system's authorities", config, err)
	}
	if !(Files{}).Empty() || (Files{CA: "x"}).Empty() {
		t.Error("Empty is wrong")
	}
}

func TestClientConfig_DirectoryOfAuthorities(t *testing.T) {
	dir := t.TempDir()
	if _, err := ClientConfig(Files{CA: dir}, now); err == nil {
		t.Error("an empty directory is accepted")
	}
	want := x509.NewCertPool()
	for _, name := range []string{"a", "sub/b"} {
		ca := newAuthority(t)
		text, err := os.ReadFile(filepath.Join(ca.dir, "ca.pem"))
		path := filepath.Join(dir, name)
		if err := errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o700), os.Symlink(filepath.Join(ca.dir, "ca.pem"), path)); err != nil {
			t.Fatal(err)
		}
		want.AppendCertsFromPEM(text)
	}
	if config, err := ClientConfig(Files{CA: dir}, now); err != nil || !config.RootCAs.Equal(want) {
		t.Errorf("the directory does not give both authorities (error %v)", err)
	}
}
