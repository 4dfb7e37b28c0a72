package listener

import (
	"crypto/tls"
	"errors"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quic-go/quic-go"

	"supercluster/test/testutil/testca"
)

// deaf is a socket that can lose what it receives, until that is a single byte.
type deaf struct {
	net.PacketConn
	losing atomic.Bool
}

func (d *deaf) ReadFrom(b []byte) (n int, from net.Addr, err error) {
	for {
		if n, from, err = d.PacketConn.ReadFrom(b); err != nil || !d.losing.Load() {
			return n, from, err
		}
		d.losing.Store(n != 1)
	}
}

func TestQUIC_RestartResetsConnections(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	t.Setenv("RUNTIME_DIRECTORY", "")
	for _, dataDir := range []string{"", t.TempDir()} {
		ca, at := testca.New(), freeAddress()
		start := func() fixture {
			f := newFixture(t)
			f.config.DataDir = dataDir
			f.certificate("c", ca.Issue(testca.Names("a.test")))
			f.put("l", at, "HTTPS http3:true", `certificates:"c"`)
			return f
		}
		f, socket := start(), &deaf{PacketConn: must(net.ListenPacket("udp", "127.0.0.1:0"))}
		config := &tls.Config{RootCAs: ca.Pool(), ServerName: "a.test", NextProtos: []string{"h3"}}
		c := must(quic.Dial(t.Context(), socket, must(net.ResolveUDPAddr("udp", at)), config, nil))
		must(c.AcceptUniStream(t.Context()))
		socket.losing.Store(true) // as after a crash, the client learns nothing
		f.stop()
		start()
		must(socket.WriteTo([]byte{0}, socket.LocalAddr()))
		if stream, err := c.OpenStream(); err == nil {
			_, _ = stream.Write(make([]byte, 100))
		}
		select {
		case <-c.Context().Done():
		case <-time.After(patience):
		}
		_, err := c.OpenStream()
		if _, reset := errors.AsType[*quic.StatelessResetError](err); !reset {
			t.Errorf("with the data directory %q, the connection has the error %v", dataDir, err)
		}
		f.check(errors.Join(c.CloseWithError(0, ""), socket.Close()))
	}
}

func TestQUIC_ResetKeysAreSecretAndSeparate(t *testing.T) {
	temporary := t.TempDir()
	t.Setenv("TMPDIR", temporary)
	t.Setenv("RUNTIME_DIRECTORY", "")
	f := newFixture(t)
	key := func(address string, contested bool) quic.StatelessResetKey {
		at := binding{network: "udp", ip: netip.MustParseAddrPort(address)}
		return *(&port{set: f.Set, at: at, socket: &socket{contested: contested}}).resetKey()
	}
	const at = "127.0.0.1:443"
	first := key(at, false)
	file := must(filepath.Glob(temporary + "/*/*.key"))[0]
	if key(at, false) != first || key("127.0.0.1:444", false) == first {
		t.Error("a key must belong to one address")
	}
	second := key(at, true)
	if second == first || key(at, false) != second {
		t.Error("a process whose predecessor may still read must save a new key")
	}
	f.check(os.Chmod(file, 0o644))
	if key(at, false) == second || must(os.Stat(file)).Mode() != 0o600 {
		t.Error("a key that others could read is still in use")
	}
	f.check(os.Chmod(filepath.Dir(file), 0o777))
	if a, b := key(at, false), key(at, false); a == b {
		t.Error("a directory that others can write is in use")
	}
}
