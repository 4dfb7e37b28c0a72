package firewall

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/goleak"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/proxy/internal/filter"
	"supercluster/proxy/internal/message"
	"supercluster/test/testutil/wait"
	"supercluster/waf"
	"supercluster/waf/rules"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	injection = "q=%27+OR+%271%27%3D%271"
	form      = "content-type: application/x-www-form-urlencoded"
	binary    = "content-type: application/octet-stream"
)

var quiet = filter.Env{Log: slog.New(slog.DiscardHandler)}

// chunks is a body without a length. With repeats, it has no end.
type chunks struct {
	data    []byte
	repeats bool
}

func (c *chunks) Ready() bool { return true }

func (c *chunks) Trailer() message.Header { return message.Header{{Name: "sum", Value: "1"}} }

func (c *chunks) Next() ([]byte, error) {
	const size = 4096
	piece := c.data
	switch {
	case c.repeats:
		return piece, nil
	case len(piece) <= size:
		return piece, io.EOF
	}
	c.data = piece[size:]
	return piece[:size], nil
}

func streamed(text string) *chunks { return &chunks{data: []byte(text)} }

func build(t *testing.T, s *Set, p *pb.BuiltinWaf) filter.Filter {
	t.Helper()
	if p.GetTimeout() == nil {
		p.Timeout = durationpb.New(time.Minute)
	}
	f, err := s.Inspect(&pb.BuiltinPolicies{Waf: p}, &filter.Scope{})
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// send returns the status, and how many bytes the backend has received. The client has an IPv6 address without a port.
func send(f filter.Filter, line string, body message.Body, headers ...string) string {
	parts, received := strings.Fields(line), 0
	r := &message.Request{Method: parts[0], Target: parts[1], Protocol: parts[2], Authority: "shop.example", Body: body, Length: message.UnknownLength}
	r.Client = netip.MustParseAddrPort("[2001:db8::1]:0")
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		r.Header.Add(name, value)
	}
	r.Begin(nil)
	defer func() { _ = r.End() }()
	res := f(r, func(r *message.Request) *message.Response {
		data, _, _ := r.Peek(2 << 20)
		received = len(data)
		return r.Reply(200, "")
	})
	return fmt.Sprint(res.Status, " ", received)
}

func equal(t *testing.T, what, got, want string) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %s, want %s", what, got, want)
	}
}

func TestInspect_Bodies(t *testing.T) {
	var member bytes.Buffer
	w := gzip.NewWriter(&member)
	if _, err := w.Write(make([]byte, 1<<20)); errors.Join(err, w.Close()) != nil {
		t.Fatal(err)
	}
	f := build(t, New(quiet, Config{}), &pb.BuiltinWaf{AllowOnError: true})
	for _, version := range []string{"HTTP/1.1", "HTTP/2", "HTTP/3"} {
		get, post, zipped := "GET / "+version, "POST / "+version, "content-encoding: gzip"
		equal(t, "no body", send(f, get, nil), "200 0")
		equal(t, "an attack without a body", send(f, "GET /?"+injection+" "+version, nil), "403 0")
		equal(t, "a form", send(f, post, streamed("q=shoes"), form), "200 7")
		equal(t, "an empty stream", send(f, post, streamed(""), form), "200 0")
		equal(t, "an attack before trailers", send(f, post, streamed(injection), form), "403 0")
		equal(t, "an attack without a type", send(f, post, streamed(injection)), "403 0")
		equal(t, "GET with a body", send(f, get, streamed("q=shoes"), form), "403 0")
		equal(t, "50 MB once decompressed", send(f, post, streamed(strings.Repeat(member.String(), 50)), form, zipped), "413 0")
		equal(t, "endless and compressed", send(f, post, &chunks{member.Bytes(), true}, form, zipped), "413 0")
	}
}

func TestInspect_BoundsMemory(t *testing.T) {
	s := New(quiet, Config{})
	s.memory = newBudget(2 * ownMemory)
	for mode, want := range map[pb.WafMode]string{pb.WafMode_WAF_MODE_UNSPECIFIED: "503 0", pb.WafMode_WAF_MODE_DETECT: "200 200000"} {
		f := build(t, s, &pb.BuiltinWaf{Rules: &pb.Waf{MaxBody: 1 << 20, Mode: mode}, AllowOnError: true})
		equal(t, "above the bound", send(f, "PUT / HTTP/2", &chunks{data: make([]byte, 200_000)}, binary), want)
		equal(t, "afterwards", send(f, "PUT / HTTP/2", &chunks{data: make([]byte, 100_000)}, binary), "200 100000")
	}
}

func TestBudget_LeavesRoomForOthers(t *testing.T) {
	b := newBudget(256)
	t.Cleanup(func() { equal(t, "at the end", fmt.Sprint(b.free, len(b.tenants), len(b.clients)), "256 0 0") })
	fill := func(tenant, address string) string {
		n, client := 0, netip.MustParsePrefix(address+"/32")
		for b.take(tenant, client, 1) {
			n++
		}
		t.Cleanup(func() { b.take(tenant, client, -n) })
		return fmt.Sprint(n)
	}
	equal(t, "a client", fill("a", "192.0.2.1"), "128")
	equal(t, "the same client at another tenant", fill("b", "192.0.2.1"), "0")
	equal(t, "a second client", fill("a", "192.0.2.2"), "64")
	equal(t, "a third client", fill("a", "192.0.2.3"), "0")
	equal(t, "another tenant", fill("b", "192.0.2.3"), "32")
}

func TestInspect_TimesOutWhileAllPlacesAreTaken(t *testing.T) {
	taken, free := make(chan struct{}), make(chan struct{})
	s := New(quiet, Config{AtOnce: 1, Event: func(waf.Event) { close(taken); <-free }})
	patient := build(t, s, &pb.BuiltinWaf{})
	var first sync.WaitGroup
	first.Go(func() { equal(t, "the first", send(patient, "GET /?"+injection+" HTTP/2", nil), "403 0") })
	<-taken
	for allow, want := range map[bool]string{false: "503 0", true: "200 0"} {
		f := build(t, s, &pb.BuiltinWaf{Timeout: durationpb.New(20 * time.Millisecond), AllowOnError: allow})
		equal(t, "the next", send(f, "GET / HTTP/2", nil), want)
	}
	equal(t, "another tenant", send(build(t, s, &pb.BuiltinWaf{Tenant: "other"}), "GET / HTTP/2", nil), "200 0")
	close(free)
	first.Wait()
}

type servers struct {
	grpc.ClientConnInterface
	receive func([]*pb.FirewallEvent) error
}

func (s servers) Invoke(_ context.Context, _ string, in, _ any, _ ...grpc.CallOption) error {
	return s.receive(in.(*pb.ReportFirewallEventsRequest).GetEvents())
}

func TestRun_ReloadsAndReports(t *testing.T) {
	var log bytes.Buffer
	reloads, reported, metrics := make(chan map[string]*rules.Set), make(chan *pb.FirewallEvent, 1), prometheus.NewRegistry()
	s := New(filter.Env{
		Log: slog.New(slog.NewTextHandler(&log, nil)), Metrics: metrics,
		Servers: servers{receive: func(events []*pb.FirewallEvent) error { reported <- events[0]; return nil }},
	}, Config{Reloads: reloads})
	var running sync.WaitGroup
	running.Go(func() { _ = s.Run(t.Context()) })
	t.Cleanup(running.Wait)
	f := build(t, s, &pb.BuiltinWaf{Tenant: "acme", Namespace: "web", Name: "shop", Rules: &pb.Waf{RuleSets: []string{"own"}}})
	equal(t, "a missing rule set", send(f, "GET / HTTP/2", nil), "503 0")
	reloads <- map[string]*rules.Set{"own": {Before: []rules.Directive{{Text: `SecRule ARGS "pink" "id:1,phase:2,deny,status:101"`}}}}
	wait.For(t, time.Minute, "the rule set", func() bool { return send(f, "GET /?a=pink HTTP/2", nil) == "403 0" })
	wait.For(t, time.Minute, "the event", func() bool { return len(reported) > 0 })
	equal(t, "the client", (<-reported).GetClient(), "2001:db8::1")
	if text := log.String(); !strings.Contains(text, "policy=acme/web/shop client=") || strings.Contains(text, "pink") {
		t.Errorf("the log: %s", text)
	}
	if all, err := metrics.Gather(); err != nil || !strings.Contains(fmt.Sprint(all), "refused") {
		t.Errorf("the metrics: %v %v", all, err)
	}
}

func TestReport_DeliversEachPermittedEventOnce(t *testing.T) {
	var stored []string
	env, calls := quiet, 0
	env.Servers = servers{receive: func(events []*pb.FirewallEvent) error {
		if calls++; calls == 3 {
			return status.Error(codes.Unavailable, "")
		}
		if slices.ContainsFunc(events, func(e *pb.FirewallEvent) bool { return e.GetTenant() == "foreign" }) {
			return status.Error(codes.PermissionDenied, "")
		}
		stored = append(stored, events[0].GetTenant())
		return nil
	}}
	e, batch := newEvents(env, nil), []*pb.FirewallEvent{{Tenant: "a"}, {Tenant: "foreign"}, {Tenant: "b"}}
	if first, second := e.report(t.Context(), batch), e.report(t.Context(), batch); first == nil || second != nil {
		t.Errorf("the attempts returned %v and %v", first, second)
	}
	slices.Sort(stored)
	equal(t, "stored", fmt.Sprint(stored), "[a b]")
}
