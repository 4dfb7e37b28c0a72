package tlsfiles

import (
	"crypto/x509"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/fileowner"
	"supercluster/test/testutil/testio"
)

// issuing makes a CA in a folder, and gives its files.
func issuing(t *testing.T, lifetime time.Duration) (*Authority, Files) {
	t.Helper()
	f := Files{Cert: filepath.Join(t.TempDir(), "new", "ca.pem")}
	f.Key = filepath.Join(filepath.Dir(f.Cert), "ca.key")
	pair, err := NewAuthority(lifetime, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	if err := pair.Write(f.Cert, f.Key, false); err != nil {
		t.Fatal(err)
	}
	ca, err := LoadAuthority(f.Cert, f.Key, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return ca, f
}

// TestIssue_NodesTakeIt: what is issued is what nodes want of each other, under each kind of name.
func TestIssue_NodesTakeIt(t *testing.T) {
	ca, f := issuing(t, time.Hour)
	names := []string{"n1.example", "10.0.0.1", "fd00::1", "ops@example.org", "spiffe://example.org/ops", "*.example.org", "n1.example"}
	pair, err := ca.Issue(names, 24*time.Hour, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	node := Files{Cert: filepath.Join(filepath.Dir(f.Cert), "n1.pem"), Key: filepath.Join(filepath.Dir(f.Cert), "n1.key"), CA: f.Cert}
	if err := pair.Write(node.Cert, node.Key, false); err != nil {
		t.Fatal(err)
	}
	id, err := Load(node, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	if err := id.CheckPeer(time.Now()); err != nil {
		t.Error(err)
	}
	for _, host := range []string{"n1.example", "10.0.0.1", "fd00::1", "a.example.org"} {
		if err := id.CheckHost(host); err != nil {
			t.Errorf("%s: %v", host, err)
		}
	}
	if err := id.CheckHost("10.0.0.2"); !fault.Is(err, fault.Invalid) || !strings.Contains(err.Error(), "is not valid for 10.0.0.2") {
		t.Errorf("a host that it does not name: %v", err)
	}
	if !pair.Leaf.NotAfter.Equal(ca.cert.NotAfter) {
		t.Errorf("it ends at %v, the CA at %v", pair.Leaf.NotAfter, ca.cert.NotAfter)
	}
	again, err := NamesOf(node.Cert, "fd00:0::1")
	if slices.Sort(again); err != nil || !slices.Equal(again, slices.Sorted(slices.Values(names[:6]))) {
		t.Errorf("the names are %q (%v)", again, err)
	}
	if ca.cert.MaxPathLen != 0 || !ca.cert.MaxPathLenZero {
		t.Error("the CA may sign another CA")
	}
}

// TestCheckPeer_Usage: a certificate that is good for one direction is refused with the one that is missing.
func TestCheckPeer_Usage(t *testing.T) {
	ca, f := issuing(t, time.Hour)
	for usage, want := range map[x509.ExtKeyUsage]string{
		x509.ExtKeyUsageServerAuth: "is not valid for clientAuth", x509.ExtKeyUsageClientAuth: "is not valid for serverAuth", x509.ExtKeyUsageAny: "",
	} {
		pair, err := sign(&x509.Certificate{
			SerialNumber: newSerial(), NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour), ExtKeyUsage: []x509.ExtKeyUsage{usage},
		}, ca)
		if err != nil {
			t.Fatal(err)
		}
		node := Files{Cert: filepath.Join(t.TempDir(), "n.pem"), CA: f.Cert}
		node.Key = node.Cert + ".key"
		if err := pair.Write(node.Cert, node.Key, false); err != nil {
			t.Fatal(err)
		}
		id, err := Load(node, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		if err := id.CheckPeer(time.Now()); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("error = %v, want %q", err, want)
		}
	}
}

func TestIssue_NoName(t *testing.T) {
	ca, _ := issuing(t, time.Hour)
	for _, name := range []string{"a:80", "", "a b", "@example.org", "a@b@c", "x://", "-a", "a/b", "10.0.0.256", "7", strings.Repeat("a", 64)} {
		if _, err := ca.Issue([]string{name}, time.Hour, time.Now()); !fault.Is(err, fault.Invalid) {
			t.Errorf("%q: error = %v, want an invalid one", name, err)
		}
	}
}

// TestWrite_LeavesNothing: a pair that can not be written whole leaves neither a file nor a part of one.
func TestWrite_LeavesNothing(t *testing.T) {
	_, f := issuing(t, time.Hour)
	dir := filepath.Dir(f.Cert)
	pair, err := NewAuthority(time.Hour, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	if err := pair.Write(f.Cert, filepath.Join(dir, "other.key"), false); !fault.Is(err, fault.Exists) {
		t.Errorf("error = %v, want one that a file exists", err)
	}
	left, err := os.ReadDir(dir)
	if err != nil || len(left) != 2 {
		t.Errorf("the folder holds %v (%v)", left, err)
	}
}

// TestWrite_ReplacesForTheSameReaders: root renews what a server reads as another user, by its own name or by its group.
func TestWrite_ReplacesForTheSameReaders(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("SKIP: only root gives files to others")
	}
	_, f := issuing(t, time.Hour)
	if err := errors.Join(os.Chown(f.Key, 1234, 4321), os.Chmod(f.Key, 0o644)); err != nil {
		t.Fatal(err)
	}
	pair, err := NewAuthority(time.Hour, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	if err := pair.Write(f.Cert, f.Key, true); err != nil {
		t.Fatal(err)
	}
	info, err := os.Stat(f.Key)
	if err != nil {
		t.Fatal(err)
	}
	if user, group, _ := fileowner.Of(info); user != 1234 || group != 4321 || info.Mode() != 0o640 {
		t.Errorf("the new key has mode %v and belongs to %d:%d", info.Mode(), user, group)
	}
}

// TestExposed warns of who can read a key and need not.
func TestExposed(t *testing.T) {
	key := filepath.Join(t.TempDir(), "n1.key")
	testio.WriteFile(t, key, "")
	for mode, want := range map[os.FileMode]string{0o600: "", 0o640: "", 0o604: "every user on this machine can read"} {
		if os.Geteuid() != 0 && mode == 0o640 {
			want = "its group can read"
		}
		if err := os.Chmod(key, mode); err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(Exposed(key), ""); (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%v: %q, want %q", mode, got, want)
		}
	}
}
