package content

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"supercluster/proxy/internal/filter"
	"supercluster/proxy/internal/message"
	"supercluster/test/testutil/must"
)

func caching(authenticated bool) string {
	return fmt.Sprintf(`cache{settings{ttl{seconds:600} statuses:200 bypass_headers:"cookie"} authenticated:%t}`, authenticated)
}

// counting responds with the number of its requests.
func counting(headers string) filter.Next {
	n := 0
	return func(*message.Request) *message.Response {
		n++
		return &message.Response{Status: 200, Header: header(headers), Length: message.UnknownLength, Body: message.Bytes(fmt.Sprint(n))}
	}
}

func TestCache_SharesOnlyWhatItMay(t *testing.T) {
	const public, cert = "cache-control: public\n", clientCertificate
	for name, c := range map[string]struct {
		authenticated     bool
		removed, response string
		// The requests are separated by bars, and want has the number of the response to each.
		requests, want string
	}{
		"authorization":         {false, "", public, "authorization: a||authorization: a|", "1232"},
		"removed authorization": {true, "authorization", public, "authorization: a||authorization: b|", "1232"},
		"removed cookie":        {false, "cookie", "", "cookie: a||cookie: b|", "1232"},
		"removed key":           {true, "key", "cache-control: max-age=60", "key: a|key: b", "12"},
		"public":                {true, "key", public, "key: a|key: b", "11"},
		"vary by a removed key": {true, "key", public + "vary: Key", "key: a|key: b|key: a|", "1213"},
		"certificate":           {false, "", "", cert + ": a|" + cert + ": b||" + cert + ": a|", "12343"},
		"removed certificate":   {false, cert, "", cert + ": a|" + cert + ": b|", "123"},
		"several vary headers":  {false, "", "vary: a\nvary: B", "a: 1|b: 1|a: 1\nb: 1|a: 1|b: 1", "12312"},
		"repeated header":       {false, "", "content-encoding: br", "accept-encoding: gzip\naccept-encoding: br|accept-encoding: gzip", "12"},
		"empty and absent":      {false, "", "vary: a", "a:||a:", "121"},
		"vary by everything":    {false, "", "vary: a\nvary: *", "|", "12"},
		"private fields":        {false, "", `cache-control: max-age=60;Private="a, b"`, "|", "12"},
		"quoted public":         {true, "", `cache-control: note="not public"`, "|", "12"},
		"huge lifetime":         {false, "", `cache-control: max-age="99999999999999999999"`, "|", "11"},
		"negative lifetime":     {false, "", "cache-control: max-age=-1", "|", "12"},
		"huge age":              {false, "", "age: 99999999999999999999", "|", "12"},
		"event stream":          {false, "", "content-type: text/event-stream", "|", "12"},
	} {
		serve, got := route(newSet(), caching(c.authenticated), counting(c.response), c.removed), ""
		for headers := range strings.SplitSeq(c.requests, "|") {
			got += strings.TrimPrefix(read(serve(get("/", headers))), "200 ")
		}
		if got != c.want {
			t.Errorf("%s: got the responses %s, want %s", name, got, c.want)
		}
	}
}

func TestCache_LaterFiltersDoNotChangeEntries(t *testing.T) {
	serve := route(newSet(), caching(false), counting("vary: origin"))
	for range 3 {
		res := serve(get("/", ""))
		vary, _ := res.Header.Lookup("vary")
		res.Header.Set("vary", "changed")
		if got := read(res); got != "200 1" || vary != "origin" {
			t.Errorf("got %q with vary %q", got, vary)
		}
	}
}

// scripted is a body that always returns the same result.
type scripted struct {
	message.Bytes
	err     error
	trailer message.Header
}

func (s scripted) Next() ([]byte, error)   { return s.Bytes, s.err }
func (s scripted) Trailer() message.Header { return s.trailer }

func sending(body message.Body, length int64) filter.Next {
	return func(*message.Request) *message.Response {
		return &message.Response{Status: 200, Length: length, Body: body}
	}
}

func TestCache_StoresOnlyWholeResponses(t *testing.T) {
	for name, service := range map[string]filter.Next{
		"broken":    sending(scripted{Bytes: []byte("a"), err: io.ErrUnexpectedEOF}, -1),
		"abandoned": sending(scripted{Bytes: []byte("a")}, -1),
		"trailers":  sending(scripted{err: io.EOF, trailer: header("a: b")}, -1),
		"short":     sending(message.Bytes("a"), 2),
		"large":     sending(make(message.Bytes, maxBody+1), -1),
		"local":     func(r *message.Request) *message.Response { return r.Reply(200, "a") },
	} {
		s := newSet()
		res := route(s, caching(false), service)(get("/", ""))
		_, _ = res.Body.Next()
		if res.Close(); s.store.size != 0 || s.store.filling.Load() != 0 {
			t.Errorf("%s: %d bytes are stored and %d reserved", name, s.store.size, s.store.filling.Load())
		}
	}
}

func TestCache_IsBounded(t *testing.T) {
	s, body := newSet(), make(message.Bytes, maxBody)
	popular := route(s, caching(false), counting(""))
	for n := range 40 {
		expect(t, popular, get("/", ""), "200 1")
		read(route(s, caching(false), sending(body, maxBody))(get(fmt.Sprint("/", n), "")))
	}
	if n := len(s.store.entries); n != maxStored/maxBody {
		t.Errorf("%d entries are stored", n)
	}
	for range 40 {
		res := route(s, caching(false), sending(scripted{Bytes: body}, -1))(get("/slow", ""))
		t.Cleanup(res.Close)
		if piece := must.Value(res.Body.Next()); len(piece) == 0 || s.store.filling.Load() > maxFilling {
			t.Fatalf("%d bytes were sent, and %d are reserved", len(piece), s.store.filling.Load())
		}
	}
}
