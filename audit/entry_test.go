package audit

import (
	"bytes"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

func fullEntry() *Entry {
	return &Entry{
		Actor: "shop/token:ci", Accessor: "abc", Client: netip.MustParseAddrPort("[::ffff:10.0.0.7]:4000"), Origin: "dc2", Protocol: "grpc",
		Method: "ConfigService/PutConfig", Verb: "put", Kind: "config", Tenant: "shop", TenantUID: "45bba1626cb372881a2d4c3daa04faf0", Namespace: "prod",
		Names: []string{"web/limits"}, Outcome: OutcomeOK, Revision: 7, Home: "dc3", RequestID: "673d6f0d3b6c798d",
	}
}

func lineOf(e *Entry, at int64) []byte {
	c := chain{last: link{hash: genesis}, node: appendText(nil, `,"node":`, "n1")}
	return c.appendLine(nil, at, e.appendFields(nil, e.Names))
}

// The line is a stored format. Its hash was computed with sha256sum.
func TestLine_Format(t *testing.T) {
	const want = `{"sequence":1,"time":"2026-01-02T03:04:05.000000060Z","node":"n1","decision":"denied","hash":"e19b5f6e08fab65eae7d8f8e4188286f73a5925af14a7fb15ccfee3a7112b4be"}` + "\n"
	at := time.Date(2026, 1, 2, 3, 4, 5, 60, time.UTC)
	if got := lineOf(&Entry{Denied: true}, at.UnixNano()); string(got) != want {
		t.Errorf("got  %swant %s", got, want)
	}
	got, err := parseEntry(lineOf(fullEntry(), at.UnixNano()))
	must(t, err)
	if want := (&pb.AuditEntry{
		Sequence: 1, Time: timestamppb.New(at), Node: "n1", Actor: "shop/token:ci", Accessor: "abc", Client: "10.0.0.7:4000", Origin: "dc2",
		Protocol: "grpc", Method: "ConfigService/PutConfig", Verb: "put", Kind: "config", Tenant: "shop", TenantUid: fullEntry().TenantUID,
		Namespace: "prod", Names: []string{"web/limits"}, Decision: "allowed", Outcome: "ok", Revision: 7, Home: "dc3",
		RequestId: "673d6f0d3b6c798d", Hash: got.GetHash(),
	}); !proto.Equal(got, want) {
		t.Errorf("got  %v\nwant %v", got, want)
	}
}

func TestLine_AnyTextStaysOnePrintableLine(t *testing.T) {
	random := rand.New(rand.NewPCG(38, 6))
	pieces := []string{"a", "_", `"`, `\`, "\n", "\r", "\x00", "\x1b[2J", "\x7f", "\u009b", "\u202e", "\u2028", "é", "😀", "\xff", `,"hash":"`, "}"}
	for range 2000 {
		var name string
		for range 1 + random.IntN(12) {
			name += pieces[random.IntN(len(pieces))]
		}
		line := lineOf(put(name), random.Int64N(4e18))
		e, err := parseEntry(line)
		if _, ok := parseLink(line); err != nil || !ok || e.GetNames()[0] != string([]rune(name)) {
			t.Fatalf("%q became %s: %v", name, line, err)
		}
		if text := string(line[:len(line)-1]); fault.Visible(text) != text {
			t.Fatalf("%q is not printable", line)
		}
		if _, ok := parseLink(line[:random.IntN(len(line))]); ok {
			t.Fatalf("a part of %q is accepted as an entry", line)
		}
	}
}

func TestLine_RedactsCredentials(t *testing.T) {
	secret := strings.Repeat("z", 40)
	for _, credential := range []string{"sct_aaaaaaaaaaaaaaaa_" + secret, "scj1_" + secret, "eyJhbGciOiJSUzI1NiJ9.eyJzdWIiOiJhIn0." + secret} {
		line := lineOf(&Entry{Names: []string{"a/" + credential}, RequestID: credential, Reason: "no " + credential + " here"}, 1)
		if bytes.Contains(line, []byte("zz")) || bytes.Count(line, []byte("[redacted]")) != 3 {
			t.Errorf("%s", line)
		}
	}
}

func TestRecord_BoundsLines(t *testing.T) {
	n := newNode(t, newFakeRegion(t), "n1")
	long := strings.Repeat("\x01", 1<<20)
	e := &Entry{Actor: long, Tenant: long, Namespace: long, Reason: long, Names: slices.Repeat([]string{long}, 100)}
	n.Record(e)
	if got := n.region.list(t, &pb.ListAuditEntriesRequest{}).names(); len(got) != 100 || got[99] != long[:maxText]+"..." {
		t.Errorf("got %d names", len(got))
	}
	if problems := n.online(); problems != "" {
		t.Error(problems)
	}
}

func TestLines_ForwardAndBackwardAgree(t *testing.T) {
	random := rand.New(rand.NewPCG(38, 7))
	for range 20 {
		var text []byte
		for range random.IntN(30) {
			text = append(append(text, bytes.Repeat([]byte("x"), random.IntN(1<<random.IntN(18)))...), '\n')
		}
		text = append(text, "torn"[:random.IntN(5)]...)
		var forward, backward []int
		all := lines{bytes.NewReader(text), 0, int64(len(text))}
		must(t, all.forward(func(line []byte) bool { forward = append(forward, len(line)); return true }))
		must(t, all.backward(func(line []byte) bool { backward = append(backward, len(line)); return true }))
		if slices.Reverse(backward); !slices.Equal(forward, backward) || len(forward) != len(slices.Collect(bytes.Lines(text))) {
			t.Fatalf("forward %v, backward %v", forward, backward)
		}
	}
}

// BenchmarkRecord includes the writer, because Admit waits for it.
func BenchmarkRecord(b *testing.B) {
	n := newNode(b, newFakeRegion(b), "n1", func(c *Config) { c.FileSize, c.MaxSize, c.Buffer = 64<<20, 128<<20, 4<<20 })
	e := fullEntry()
	b.ReportAllocs()
	for b.Loop() {
		if err := n.Admit(b.Context(), Ordinary); err != nil {
			b.Fatal(err)
		}
		n.Record(e)
	}
}
