package wire

import (
	"context"
	"crypto/tls"
	"encoding/hex"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/testlog"
	"supercluster/test/testutil/wait"
)

func TestHello_Refuses(t *testing.T) {
	m := newMesh(t, "n1", "n2")
	n1 := m.run(m.config("n1"))
	n1.SetRegion([16]byte{1}, nil)
	stranger := func(change func(*Config)) *Wire {
		cfg := m.config("n2")
		cfg.Listener = nil
		change(&cfg)
		w, err := New(cfg)
		if err != nil {
			t.Fatal(err)
		}
		return w
	}
	moved := map[string]string{"n1": "127.0.0.1:1", "n2": m.members["n2"], "n3": m.members["n1"]}
	outsider := map[string]string{"n1": m.members["n1"], "n9": "127.0.0.1:1"}
	tests := []struct {
		name string
		w    *Wire
		to   string
		kind fault.Kind
		text string
	}{
		{"a member", stranger(func(*Config) {}), "n1", fault.Internal, ""},
		{"another region", stranger(func(c *Config) { c.Region = "dc2" }), "n1", fault.Denied, `this is region "dc1", not "dc2"`},
		{"no member", stranger(func(c *Config) { c.Node, c.Members = "n9", outsider }), "n1", fault.Denied, `"n9" is not another member`},
		{"a wrong address", stranger(func(c *Config) { c.Members = moved }), "n3", fault.Denied, `this is node "n1", not "n3"`},
	}
	for _, tt := range tests {
		_, err := tt.w.Probe(testContext(t, patience), tt.to)
		if tt.text == "" {
			if err != nil {
				t.Errorf("%s: %v", tt.name, err)
			}
			continue
		}
		if !fault.Is(err, tt.kind) || !strings.Contains(err.Error(), tt.text) {
			t.Errorf("%s: %v, want %v: %s", tt.name, err, tt.kind, tt.text)
		}
	}
	other := stranger(func(*Config) {})
	other.SetRegion([16]byte{2}, nil)
	if _, err := other.Probe(testContext(t, patience), "n1"); !fault.Is(err, fault.Denied) || !strings.Contains(err.Error(), "ids differ") {
		t.Errorf("another region of the same name: %v", err)
	}
}

func TestProbe(t *testing.T) {
	m := newMesh(t, "n1", "n2", "n3")
	n1 := m.run(m.config("n1"))
	n2, _ := New(m.config("n2"))
	ctx := testContext(t, 3*time.Second)
	if answer, err := n2.Probe(ctx, "n1"); answer != (ProbeAnswer{}) || err != nil {
		t.Errorf("before the region exists: %+v, %v", answer, err)
	}
	for _, want := range []ProbeAnswer{{}, {Known: true}, {Unsure: true}, {Known: true, Unsure: true}, {Restored: true}} {
		n1.AnswerProbes(func(_ context.Context, node string) ProbeAnswer {
			if node != "n2" {
				t.Errorf("asked about %q", node)
			}
			return want
		})
		if answer, err := n2.Probe(ctx, "n1"); answer != want || err != nil {
			t.Errorf("%+v, %v, want %+v", answer, err, want)
		}
	}
}

// Older versions read one flag of the answer, and refuse bytes that they do not know.
func TestWelcome_OfAnotherVersion(t *testing.T) {
	for _, tt := range []struct {
		probe ProbeAnswer
		want  string
	}{
		{ProbeAnswer{}, "0100 00"},
		{ProbeAnswer{Known: true}, "0100 01"},
		{ProbeAnswer{Unsure: true}, "0101 00"},
		{ProbeAnswer{Known: true, Unsure: true}, "0101 01"},
		{ProbeAnswer{Restored: true}, "0102 00"},
	} {
		w := welcome{region: "dc1", regionID: [16]byte{1}, probe: tt.probe}
		want := strings.ReplaceAll(tt.want, " ", "") + "01" + strings.Repeat("00", 15) + "0003" + "646331" + "0000"
		if got := hex.EncodeToString(w.encode()); got != want {
			t.Errorf("%+v: %s, want %s", tt.probe, got, want)
		}
	}
}

// Before Join a node only answers probes: it may never begin.
func TestJoin(t *testing.T) {
	m := newMesh(t, "n1", "n2", "n3")
	n1 := m.run(m.config("n1"))
	waits, err := New(m.config("n2"))
	if err != nil {
		t.Fatal(err)
	}
	runWaiting(t, waits)
	if answer, err := n1.Probe(testContext(t, patience), "n2"); answer != (ProbeAnswer{}) || err != nil {
		t.Errorf("%+v, %v", answer, err)
	}
	_, _, err = n1.dial(testContext(t, 3*time.Second), "n2", KindRaft)
	if !fault.Is(err, fault.Unavailable) || !strings.Contains(err.Error(), `node "n2" has an empty data directory and is waiting`) {
		t.Errorf("a Raft connection: %v", err)
	}
	if _, heard := n1.LastHeard("n2"); heard {
		t.Error("a node that waits counts as alive")
	}
	waits.Join()
	wait.For(t, 3*time.Second, "they are connected", func() bool { return len(n1.Reachable()) == 1 && len(waits.Reachable()) == 1 })
}

// A node that the region has seen and that does not know its id has lost its disk: neither side keeps a connection.
func TestLostDisk(t *testing.T) {
	m := newMesh(t, "n1", "n2")
	lost, err := New(m.config("n2"))
	if err != nil {
		t.Fatal(err)
	}
	n1 := m.run(m.config("n1"), func(w *Wire) { w.SetRegion([16]byte{1}, func(node string) bool { return node == "n2" }) })
	runWire(t, lost)
	for _, end := range []struct {
		from *Wire
		to   string
	}{{n1, "n2"}, {lost, "n1"}} {
		for _, kind := range []Kind{KindRaft, KindNode} {
			conn, _, err := end.from.dial(testContext(t, 3*time.Second), end.to, kind)
			if !fault.Is(err, fault.Denied) || !strings.Contains(err.Error(), `node "n2" was a member of region "dc1" before and lost its state`) {
				t.Errorf("%v to %s: %v", kind, end.to, err)
			}
			if conn != nil {
				conn.Close()
			}
		}
	}
	if _, err := lost.Probe(testContext(t, patience), "n1"); err != nil {
		t.Errorf("it may not even ask: %v", err)
	}
	lost.SetRegion([16]byte{1}, nil)
	wait.For(t, 3*time.Second, "they are connected", func() bool { return len(n1.Reachable()) == 1 && len(lost.Reachable()) == 1 })
}

func TestAccept_GarbageAndSilence(t *testing.T) {
	m := newMesh(t, "n1", "n2")
	n1 := m.run(m.config("n1"), handle(2, echo))
	for _, garbage := range []string{"GET / HTTP/1.1\r\n\r\n", strings.Repeat("\xff", 64), "\x00\x00\x00\x00\x01"} {
		c, err := net.Dial("tcp", m.members["n1"])
		if err != nil {
			t.Fatal(err)
		}
		_, _ = c.Write([]byte(garbage))
		defer c.Close()
	}
	m.run(m.config("n2"), handle(2, echo))
	wait.For(t, time.Second, "n1 still serves", func() bool {
		_, err := n1.Call(testContext(t, time.Second), "n2", 2, nil)
		return err == nil
	})
}

func TestListen_PortInUse(t *testing.T) {
	m := newMesh(t, "n1")
	cfg := m.config("n1")
	cfg.Listener = nil
	w, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	if err := w.Run(context.Background()); !fault.Is(err, fault.Unavailable) || !strings.Contains(err.Error(), "in use") {
		t.Errorf("%v", err)
	}
}

func TestTLS_CertificatesRotateAndStrangersAreRefused(t *testing.T) {
	ours, theirs := testca.New(), testca.New()
	var current atomic.Pointer[tls.Certificate]
	first := ours.Issue(testca.Names("127.0.0.1"))
	current.Store(&first)
	var asked atomic.Int64
	server := &tls.Config{
		MinVersion: tls.VersionTLS13, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: ours.Pool(),
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			asked.Add(1)
			return current.Load(), nil
		},
	}
	client := &tls.Config{
		MinVersion: tls.VersionTLS13, RootCAs: ours.Pool(),
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return current.Load(), nil },
	}
	m := newMesh(t, "n1", "n2", "n3")
	n1 := m.run(withTLS(m.config("n1"), server, client), handle(2, echo))
	m.run(withTLS(m.config("n2"), server, client), handle(2, echo))
	wait.For(t, patience, "n1 hears n2", func() bool { return len(n1.Alive()) == 2 })
	if _, err := n1.Call(testContext(t, patience), "n2", 2, []byte("over TLS")); err != nil {
		t.Error(err)
	}

	before := asked.Load()
	second := ours.Issue(testca.Names("127.0.0.1"))
	current.Store(&second)
	probe, err := New(withTLS(m.config("n3"), server, client))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := probe.Probe(testContext(t, patience), "n1"); err != nil {
		t.Errorf("with the new certificate: %v", err)
	}
	if asked.Load() == before {
		t.Error("a new handshake did not ask for the certificate")
	}

	stolen := theirs.Issue(testca.Names("127.0.0.1"))
	refused := map[string]*tls.Config{
		"a certificate of an unknown CA": {RootCAs: ours.Pool(), Certificates: []tls.Certificate{stolen}},
		"no certificate":                 {RootCAs: ours.Pool()},
		"trusting another CA":            {RootCAs: theirs.Pool(), Certificates: []tls.Certificate{first}},
	}
	for name, cfg := range refused {
		w, err := New(withTLS(m.config("n3"), server, cfg))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := w.Probe(testContext(t, 2*time.Second), "n1"); err == nil {
			t.Errorf("%s was let in", name)
		}
	}
	plain, _ := New(m.config("n3"))
	if _, err := plain.Probe(testContext(t, 2*time.Second), "n1"); err == nil {
		t.Error("plain TCP was let in")
	}
}

// Every client of a region has a certificate of the same CA. Who dials as a node must have one that is valid for the host of that node.
func TestTLS_NodesProveWhoTheyAre(t *testing.T) {
	ca := testca.New()
	server := &tls.Config{ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: ca.Pool(), Certificates: []tls.Certificate{ca.Issue(testca.Names("127.0.0.1"))}}
	var logged testlog.Buffer
	for _, tt := range []struct {
		name, host string
		names      []string
		refused    string
	}{
		{"an address", "127.0.0.1", []string{"127.0.0.1"}, ""},
		{"another address", "127.0.0.3", []string{"127.0.0.1"}, "certificate is valid for 127.0.0.1, not 127.0.0.3"},
		{"an IPv6 address", "::1", []string{"::1"}, ""},
		{"a name", "n2.example", []string{"other.example", "n2.example"}, ""},
		{"a name of many", "n2.example", []string{"*.example"}, ""},
		{"a proxy's name", "n2.example", []string{"proxy.example"}, "certificate is valid for proxy.example, not n2.example (issue node n2 a certificate for n2.example"},
		{"no name", "n2.example", nil, "not valid for any names"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			m := newMesh(t, "n1", "n2")
			m.members["n2"] = net.JoinHostPort(tt.host, "1")
			logged.Reset()
			cfg := withTLS(m.config("n1"), server, &tls.Config{RootCAs: ca.Pool()})
			cfg.Log = slog.New(slog.NewTextHandler(&logged, nil))
			cfg.Faults = &scripted{cut: map[string]bool{"n1>n2": true}} // nobody listens there, and nobody is asked for the name
			n1 := m.run(cfg)
			dialing := &tls.Config{RootCAs: ca.Pool(), Certificates: []tls.Certificate{ca.Issue(testca.Names(tt.names...))}}
			n2, err := New(withTLS(m.config("n2"), server, dialing))
			if err != nil {
				t.Fatal(err)
			}
			for _, kind := range []Kind{KindRaft, KindSnapshot, KindNode, KindProbe} {
				conn, _, err := n2.dial(testContext(t, 2*time.Second), "n1", kind)
				if err == nil {
					conn.Close()
				}
				if tt.refused == "" && err != nil || tt.refused != "" && (!fault.Is(err, fault.Denied) || !strings.Contains(err.Error(), tt.refused)) {
					t.Errorf("%v connection: %v, want %q", kind, err, tt.refused)
				}
			}
			if _, heard := n1.LastHeard("n2"); heard && tt.refused != "" {
				t.Error("n2 counts as heard")
			}
			if got := logged.Count("rejected a connection"); got != min(len(tt.refused), 1) {
				t.Errorf("%d lines in the log:\n%s", got, logged.String())
			}
		})
	}
}

func TestNew_Refuses(t *testing.T) {
	tests := []Config{
		{Node: "n1", Members: map[string]string{"n2": "127.0.0.1:1"}},
		{Node: "n1", Members: map[string]string{"n1": "nowhere"}},
		{Node: "n1", Members: map[string]string{"n1": "127.0.0.1:1"}, Server: &tls.Config{}},
	}
	for i, cfg := range tests {
		if _, err := New(cfg); !fault.Is(err, fault.Invalid) {
			t.Errorf("%d: %v", i, err)
		}
	}
}
