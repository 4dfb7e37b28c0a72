//go:build integration

package node

import (
	"context"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"supercluster/internal/base/fault"
	"supercluster/node/config"
	"supercluster/test/testutil/testio"
)

// serving serves on a free port, and gives its address and what ends it.
func serving(t *testing.T, serve func(context.Context, net.Listener) error) (address string, stop func()) {
	t.Helper()
	l := testio.Listen(t)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- serve(ctx, l) }()
	return l.Addr().String(), func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
}

// TestProbe_AnswersAndIsBounded connects more often than the probe listener serves at once.
func TestProbe_AnswersAndIsBounded(t *testing.T) {
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
	address, stop := serving(t, serveProbe)
	for range 2 * probeLimit {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		answer, err := io.ReadAll(conn)
		conn.Close()
		if err != nil || string(answer) != probeAnswer {
			t.Fatalf("the probe answered %q (%v)", answer, err)
		}
	}
	stop()
}

// TestProbe_AsksWhereChecksMay: another region names the address that is asked.
func TestProbe_AsksWhereChecksMay(t *testing.T) {
	address, stop := serving(t, serveProbe)
	defer stop()
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		t.Fatal(err)
	}
	ask := (&process{}).askProbe()
	if _, err := ask(t.Context(), address); err != nil {
		t.Error(err)
	}
	if _, err := ask(t.Context(), "0.0.0.0:"+port); !fault.Is(err, fault.Denied) {
		t.Errorf("it asks an unspecified address: %v", err)
	}
}

// TestAdmin_RefusesPages asks as a page in a browser of this machine would, by a name that somebody points here.
func TestAdmin_RefusesPages(t *testing.T) {
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
	address, stop := serving(t, func(ctx context.Context, l net.Listener) error { return serveAdmin(ctx, l, nil) })
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	for _, tt := range []struct {
		name, host, origin string
		want               int
	}{
		{"in a foreign page", "", "cross-site", http.StatusForbidden},
		{"by its address", "", "", http.StatusOK},
		{"as localhost", "localhost:8505", "", http.StatusOK},
		{"by a foreign name", "evil.example", "", http.StatusForbidden},
		{"from a foreign page", "", "http://evil.example", http.StatusForbidden},
	} {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+address+"/debug/pprof/cmdline", nil)
		if err != nil {
			t.Fatal(err)
		}
		if tt.host != "" {
			r.Host = tt.host
		}
		if tt.origin == "cross-site" {
			r.Header.Set("Sec-Fetch-Site", tt.origin)
		} else if tt.origin != "" {
			r.Header.Set("Origin", tt.origin)
		}
		answer, err := client.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		answer.Body.Close()
		if answer.StatusCode != tt.want {
			t.Errorf("%s: status %d, want %d", tt.name, answer.StatusCode, tt.want)
		}
	}
	stop()
}

// TestAssemble_BadDomain: a domain that nobody checked before is told as it is, and not as a port that somebody else uses.
func TestAssemble_BadDomain(t *testing.T) {
	c, err := devConfig(nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	c.DataDir, c.DNS.Domain = t.TempDir(), "bad..name"
	const free = "127.0.0.1:0"
	c.Listen = config.Listen{HTTP: free, GRPC: free, DNS: free, Raft: free, Federation: free, Probe: free, Admin: free}
	err = serve(t.Context(), start{config: c, dev: true, logs: io.Discard})
	if !fault.Is(err, fault.Invalid) || !strings.HasPrefix(err.Error(), `dns.domain: "bad..name" is not a valid domain name`) {
		t.Errorf("error = %v", err)
	}
}

func TestShift(t *testing.T) {
	if got := shift("127.0.0.1:8500", 100); got != "127.0.0.1:8600" {
		t.Errorf("shift = %s", got)
	}
	if got := shift("[::1]:8500", -1); got != "[::1]:8499" {
		t.Errorf("shift = %s", got)
	}
}

func TestDiscovery_DevRegionsFollowOnlyEachOther(t *testing.T) {
	d, err := newDevRegions(map[string][]string{}, 2, 0, 0, t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	own, other, got := d.all[0].config.Listen, d.all[1].config.Listen, d.followableBy(d.all[0])
	if !slices.Contains(got, other.HTTP) || slices.Contains(got, own.HTTP) || slices.Contains(got, own.Admin) {
		t.Errorf("dc1 may follow %v", got)
	}
}

func TestStreamLimit(t *testing.T) {
	for _, tt := range []struct{ configured, connections, want int }{{0, 65_536, 20_000}, {0, 102, 90}, {7000, 8000, 7000}} {
		if got, err := streamLimit(tt.configured, tt.connections); got != tt.want || err != nil {
			t.Errorf("%+v: got %d, %v", tt, got, err)
		}
	}
}
