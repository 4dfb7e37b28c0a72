package transform

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"go.uber.org/goleak"
	"google.golang.org/protobuf/encoding/prototext"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/proxy/internal/filter"
	"supercluster/proxy/internal/message"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func equal[T comparable](t testing.TB, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %.200q, want %.200q", what, fmt.Sprint(got), fmt.Sprint(want))
	}
}

// chain puts the filters for some policies, in the text format of protobuf, before a backend.
func chain(t testing.TB, policies string, backend filter.Next, builders ...filter.Builder) filter.Next {
	t.Helper()
	p := &pb.BuiltinPolicies{}
	check(t, prototext.Unmarshal([]byte(policies), p))
	var all []filter.Filter
	for _, build := range builders {
		f, err := build(p, &filter.Scope{})
		if check(t, err); f != nil {
			all = append(all, f)
		}
	}
	return filter.Chain(all, backend)
}

func header(lines ...string) message.Header {
	h := message.Header{}
	for _, line := range lines {
		name, value, _ := strings.Cut(line, ": ")
		h.Add(name, value)
	}
	return h
}

func request(t testing.TB, body message.Body, headers ...string) *message.Request {
	r := &message.Request{Conn: &message.Conn{}, Method: http.MethodPost, Header: header(headers...), Length: message.UnknownLength, Body: body}
	r.Begin(nil)
	t.Cleanup(func() { _ = r.End() })
	return r
}

// echo responds with the headers and the body of the request.
func echo(r *message.Request) *message.Response {
	return &message.Response{Status: http.StatusOK, Header: append(header(), r.Header...), Length: r.Length, Body: r.Body}
}

// stream is a body that arrives in pieces, and then returns end or io.EOF.
type stream struct {
	rest string
	end  error
}

func (*stream) Ready() bool             { return false }
func (*stream) Trailer() message.Header { return nil }

func (s *stream) Next() ([]byte, error) {
	piece := s.rest[:min(len(s.rest), 10_000)]
	if s.rest = s.rest[len(piece):]; piece == "" {
		return nil, cmp.Or(s.end, io.EOF)
	}
	return []byte(piece), nil
}

func read(t testing.TB, b message.Body) string {
	t.Helper()
	var all []byte
	for b != nil {
		piece, err := b.Next()
		if all = append(all, piece...); errors.Is(err, io.EOF) {
			break
		}
		check(t, err)
	}
	return string(all)
}
