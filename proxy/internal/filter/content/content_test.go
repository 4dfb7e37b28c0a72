package content

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.uber.org/goleak"
	"google.golang.org/protobuf/encoding/prototext"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/proxy/internal/filter"
	"supercluster/proxy/internal/message"
	"supercluster/test/testutil/must"
	"supercluster/xds/envoyconf"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func newSet(allowed ...string) *Set {
	return New(filter.Env{Paths: must.Value(envoyconf.ParseAllowedPaths("paths", allowed)), Log: slog.New(slog.DiscardHandler)})
}

// route puts the filters of a BuiltinContent before a service. A filter between them removes some headers.
func route(s *Set, config string, service filter.Next, removed ...string) filter.Next {
	p := &pb.BuiltinPolicies{Content: &pb.BuiltinContent{}}
	must.Value(0, prototext.Unmarshal([]byte(config), p.GetContent()))
	remove := func(r *message.Request, next filter.Next) *message.Response {
		for _, name := range removed {
			r.Header.Del(name)
		}
		return next(r)
	}
	var filters []filter.Filter
	for _, f := range []filter.Filter{must.Value(s.Errors(p, nil)), remove, must.Value(s.Serve(p, nil))} {
		if f != nil {
			filters = append(filters, f)
		}
	}
	return filter.Chain(filters, service)
}

func header(text string) (h message.Header) {
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(line, ":")
		h.Add(name, strings.TrimSpace(value))
	}
	return h
}

func get(target, headers string) *message.Request {
	r := &message.Request{Conn: &message.Conn{}, Method: "GET", Authority: "a.test", Target: target, Header: header(headers)}
	r.OriginalAuthority, r.OriginalTarget = r.Authority, target
	return r
}

// read closes a response, and returns its status and its body or error.
func read(res *message.Response) string {
	defer res.Close()
	text := fmt.Append(nil, res.Status, " ")
	for res.Body != nil {
		piece, err := res.Body.Next()
		if text = append(text, piece...); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return err.Error()
		}
	}
	return strings.TrimSpace(string(text))
}

func expect(t *testing.T, serve filter.Next, r *message.Request, want string) {
	t.Helper()
	if got := read(serve(r)); got != want {
		t.Errorf("%.80q %v: got %.80q, want %q", r.Target, r.Header, got, want)
	}
}

// tree returns a directory with files that contain their own names.
func tree(t *testing.T, names ...string) string {
	dir := t.TempDir()
	for _, name := range names {
		must.Value(0, os.MkdirAll(filepath.Dir(dir+"/"+name), 0o700))
		must.Value(0, os.WriteFile(dir+"/"+name, []byte(name), 0o600))
	}
	return dir
}

type closeCounter int

func (c *closeCounter) Close() error {
	*c++
	return nil
}

func TestPages_CloseTheResponseAndKeepItsDisconnect(t *testing.T) {
	for page, want := range map[string]string{`body:"page"`: "500 page", `body:"page" status:204`: "204"} {
		var closed closeCounter
		res := route(newSet(), `error_pages{statuses:500 intercept:true `+page+`}`, func(*message.Request) *message.Response {
			return &message.Response{Status: 500, Body: message.Bytes("trace"), Source: &closed, Disconnect: true}
		})(get("/", "content-type: application/grpc"))
		if got := read(res); got != want || closed != 1 || !res.Disconnect {
			t.Errorf("%s: got %q, closed %d times, disconnect %t", page, got, closed, res.Disconnect)
		}
	}
}
