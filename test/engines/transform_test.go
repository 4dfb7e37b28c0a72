package engines

import (
	"compress/gzip"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/wait"
)

// transform writes a policy for a route of the same name, which leads the paths below it to a service.
func (r *registryOf) transform(t failer, name, service string, m *pb.Transform) {
	t.Helper()
	r.Routing(t, name, &pb.Route{Prefix: "/" + name, Service: service})
	m.Name, m.Target = name, &pb.Target{Kind: pb.TargetKind_TARGET_KIND_ROUTE, Name: name}
	r.Policy(t, &pb.Resource{Value: &pb.Resource_Transform{Transform: m}})
}

// runMirror starts a backend that answers with the body of the request. Its header `saw` has the headers whose names begin with x-, and
// what `x-answer` and `x-answer-header` ask for stands in the answer.
func runMirror(t testing.TB) int {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		var saw []string
		for _, name := range slices.Sorted(maps.Keys(r.Header)) {
			if low := strings.ToLower(name); strings.HasPrefix(low, "x-t") {
				saw = append(saw, low+"="+strings.Join(r.Header[name], ","))
			}
		}
		w.Header().Set("saw", strings.Join(saw, " "))
		w.Header().Set("content-type", r.Header.Get("content-type"))
		for _, h := range r.Header.Values("x-answer-header") {
			name, value, _ := strings.Cut(h, "=")
			w.Header().Add(name, value)
		}
		if answer := r.Header.Get("x-answer"); answer != "" {
			body = []byte(answer)
		}
		w.Write(body)
	}))
	t.Cleanup(s.Close)
	return s.Listener.Addr().(*net.TCPAddr).Port
}

// exchange sends a request to Envoy with headers as `name: value` lines, and returns the answer.
func (e *envoy) exchange(method, path, body string, headers ...string) (*http.Response, string) {
	e.t.Helper()
	return e.exchangeAt("shop.example", method, path, body, headers...)
}

func (e *envoy) exchangeAt(host, method, path, body string, headers ...string) (*http.Response, string) {
	e.t.Helper()
	req, err := http.NewRequest(method, "http://"+e.listen+path, strings.NewReader(body))
	if err != nil {
		e.t.Fatal(err)
	}
	req.Host = host
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		req.Header.Add(name, value)
	}
	if req.Header.Get("accept-encoding") == "" {
		req.Header.Set("accept-encoding", "identity")
	}
	res, err := e.client.Do(req)
	if err != nil {
		e.t.Fatal(err)
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	if err != nil {
		e.t.Fatal(err)
	}
	return res, string(text)
}

const jsonType = "content-type: application/json; charset=utf-8"

// Each policy changes the requests and responses of its route, and of no other.
func TestEnvoy_Transforms(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	r.Register(t, "web", runMirror(t))
	r.Routing(t, "plain", &pb.Route{Service: "web"})
	r.transform(t, "headers", "web", &pb.Transform{
		Request: &pb.MessageChange{Headers: &pb.HeaderChange{
			Remove: []string{"x-t-debug", "x-t-both"}, Set: map[string]string{"x-t-env": "100% prod", "x-t-empty": ""}, Add: map[string]string{"x-t-both": "new", "x-t-trail": "edge"},
		}},
		Response: &pb.MessageChange{Headers: &pb.HeaderChange{Remove: []string{"x-powered-by"}, Set: map[string]string{"x-frame-options": "DENY"}, Add: map[string]string{"vary": "x-user"}}},
	})
	r.transform(t, "drop", "web", &pb.Transform{Response: &pb.MessageChange{Body: &pb.BodyChange{
		Drop: []string{"password", "users.secret"}, Rename: map[string]string{"users.mail": "e-mail"},
	}}})
	r.transform(t, "pick", "web", &pb.Transform{Request: &pb.MessageChange{Body: &pb.BodyChange{
		Pick: map[string]string{"user": "account.name", "ids": "items.id", "all": "items"},
	}}})
	r.transform(t, "cors", "web", &pb.Transform{Cors: &pb.Cors{
		Origins: []string{"https://a.example", "https://*.b.example"}, Methods: []string{"PUT"}, Headers: []string{"x-user"}, Expose: []string{"saw"},
		Credentials: proto.Bool(true), MaxAge: durationpb.New(time.Hour),
	}})
	r.Routing(t, "orders", &pb.Route{
		Service: "web", Match: &pb.RouteMatch{Prefix: "/orders", Methods: []string{"PUT"}, Headers: map[string]string{"x-beta": "1"}},
	})
	r.Policy(t, &pb.Resource{Value: &pb.Resource_Transform{Transform: &pb.Transform{
		Name: "orders", Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_ROUTE, Name: "orders"}, Cors: &pb.Cors{Origins: []string{"*"}},
	}}})
	r.transform(t, "compress", "web", &pb.Transform{Compress: &pb.Compress{With: []pb.Compression{
		pb.Compression_COMPRESSION_ZSTD, pb.Compression_COMPRESSION_BROTLI, pb.Compression_COMPRESSION_GZIP,
	}}})
	r.transform(t, "gzip", "web", &pb.Transform{
		Compress: &pb.Compress{With: []pb.Compression{pb.Compression_COMPRESSION_GZIP}, MinSize: proto.Uint32(10), Types: []string{"application/json", "font/*"}},
		Response: &pb.MessageChange{Body: &pb.BodyChange{Drop: []string{"a"}}},
	})
	r.transform(t, "lua", "web", &pb.Transform{Lua: `
		calls = 0
		function envoy_on_request(handle)
			calls = calls + 1
			handle:headers():add("x-t-calls", calls)
			handle:headers():add("x-t-sees", tostring(io or os.execute or require or package or debug or loadstring or load))
			if handle:headers():get("x-t-stop") then handle:respond({[":status"] = "403"}, "no") end
			if handle:headers():get("x-t-fail") then error("oh") end
			while handle:headers():get("x-t-loop") do end
			while handle:headers():get("x-t-hold") do pcall(function() while true do end end) end
			if handle:headers():get("x-t-call") then handle:httpCall("supercluster", {}, "", 1) end
		end
		function envoy_on_response(handle)
			handle:body():setBytes(handle:body():getBytes(0, 2))
			handle:headers():replace("content-length", 2)
		end`})
	s := start(t, r)
	e := runEnvoy(t, s.address)
	wait.For(t, patience, "the first answer", func() bool { code, _ := e.get("shop.example", "/"); return code == 200 })

	t.Run("headers", func(t *testing.T) {
		sent := []string{"x-t-debug: 1", "x-t-both: old", "x-t-env: test", "x-t-trail: client"}
		res, _ := e.exchange("GET", "/headers", "", append(sent, "x-answer-header: x-powered-by=PHP", "x-answer-header: vary=accept")...)
		if got, want := res.Header.Get("saw"), "x-t-both=new x-t-empty= x-t-env=100% prod x-t-trail=client,edge"; got != want {
			t.Errorf("the service saw %s, want %s", got, want)
		}
		if got := fmt.Sprint(res.Header["X-Powered-By"], res.Header["X-Frame-Options"], res.Header["Vary"]); got != "[] [DENY] "+byEngine(t, "[accept,x-user]", "[accept x-user]") {
			t.Errorf("the client got %s", got)
		}
		res, _ = e.exchange("GET", "/", "", sent...)
		if got := res.Header.Get("saw"); got != "x-t-both=old x-t-debug=1 x-t-env=test x-t-trail=client" {
			t.Errorf("on a route without a policy the service saw %s", got)
		}
	})

	t.Run("bodies", func(t *testing.T) {
		for _, tt := range []struct {
			path, body string
			status     int
			want       string
		}{
			{"/drop", `{"password": 1, "id": 12345678901234567890, "x": [1.0, 1e5]}`, 200, `{"id": 12345678901234567890, "x": [1.0, 1e5]}`},
			{"/drop", `{"id": 1, "p\u0061ssword": "a\"}", "users": [{"mail": "ü", "secret": 1}, {"secret": {}}, 7]}`, 200, `{"id": 1, "users": [{"e-mail": "ü"}, {}, 7]}`},
			{"/drop", `[{"password": 1}, {"a": "\ud83d\ude00"}]`, 200, `[{}, {"a": "\ud83d\ude00"}]`},
			{"/drop", ``, 200, ``},
			{"/drop", `{"a": 1,}`, 502, "the body is no JSON: a name is missing at byte 9\n"},
			{"/pick", `{"account": {"name": "Ann", "age": 1}, "items": [{"id": 1.50}, {"id": 2}]}`, 200, `{"all":[{"id": 1.50}, {"id": 2}],"ids":[1.50,2],"user":"Ann"}`},
			{"/pick", `{"account": {}}`, 200, `{}`},
			{"/pick", `nonsense`, 400, "the body is no JSON: there is no value at byte 1\n"},
			{"/", `{"password": 1}`, 200, `{"password": 1}`},
		} {
			res, got := e.exchange("POST", tt.path, tt.body, jsonType)
			if res.StatusCode != tt.status || got != tt.want {
				t.Errorf("%s: %s gave %d %s, want %d %s", tt.path, tt.body, res.StatusCode, got, tt.status, tt.want)
			}
		}
	})
	t.Run("CORS", func(t *testing.T) {
		for _, tt := range []struct {
			method, path, origin, want string
		}{
			{"OPTIONS", "/cors", "https://a.example", "200 [https://a.example] [true] [PUT] [x-user] [3600] [saw]"},
			{"OPTIONS", "/cors", "https://x.y.b.example", "200 [https://x.y.b.example] [true] [PUT] [x-user] [3600] [saw]"},
			{"OPTIONS", "/cors", "https://b.example", "200 [] [true] [PUT] [x-user] [3600] []"},
			{"OPTIONS", "/cors", "https://x.b.example.evil", "200 [] [true] [PUT] [x-user] [3600] []"},
			{"OPTIONS", "/orders", "https://any.example", "200 [https://any.example] [] [GET, HEAD, POST] [] [] []"},
			{"GET", "/cors", "https://a.example", "200 [https://a.example] [true] [] [] [] [saw]"},
			{"GET", "/cors", "https://evil.example", "200 [] [] [] [] [] []"},
			{"GET", "/", "https://a.example", "200 [] [] [] [] [] []"},
		} {
			res, _ := e.exchange(tt.method, tt.path, "", "origin: "+tt.origin, "access-control-request-method: PUT")
			got := fmt.Sprint(res.StatusCode)
			for _, name := range []string{"Origin", "Credentials", "Methods", "Headers"} {
				got += fmt.Sprint(" ", res.Header["Access-Control-Allow-"+name])
			}
			if got += fmt.Sprint(" ", res.Header["Access-Control-Max-Age"], " ", res.Header["Access-Control-Expose-Headers"]); got != tt.want {
				t.Errorf("%s %s for %s: %s, want %s", tt.method, tt.path, tt.origin, got, tt.want)
			}
		}
	})

	t.Run("compression", func(t *testing.T) {
		long := `{"b": "` + strings.Repeat("b", 2000) + `"}`
		for _, tt := range []struct{ path, accepts, kind, body, want string }{
			{"/compress", "gzip, deflate, br, zstd", "text/html", long, "[zstd] [Accept-Encoding]"},
			{"/compress", "gzip, deflate, br", "text/html", long, "[br] [Accept-Encoding]"},
			{"/compress", "gzip, br;q=0", "text/html", long, "[gzip] [Accept-Encoding]"},
			{"/compress", "gzip, zstd; q=0.001", "text/html", long, "[zstd] [Accept-Encoding]"},
			{"/compress", "identity", "text/html", long, "[] [Accept-Encoding]"},
			{"/compress", "gzip", "text/html", long[:1023], "[] []"},
			{"/compress", "gzip", "image/png", long, "[] []"},
			{"/gzip", "zstd, gzip", "application/json", `{"a":1,"c":1000}`, "[gzip] [Accept-Encoding]"},
			{"/gzip", "gzip", "font/woff", long, "[gzip] [Accept-Encoding]"},
			{"/gzip", "gzip", "text/html", long, "[] []"},
			{"/", "gzip", "text/html", long, "[] []"},
		} {
			res, body := e.exchange("POST", tt.path, tt.body, "accept-encoding: "+tt.accepts, "content-type: "+tt.kind)
			if got := fmt.Sprint(res.Header["Content-Encoding"], " ", res.Header["Vary"]); got != tt.want {
				t.Errorf("%s, %s for %s: %s, want %s", tt.path, tt.kind, tt.accepts, got, tt.want)
			}
			if tt.path == "/gzip" && tt.kind == "application/json" {
				plain, err := gzip.NewReader(strings.NewReader(body))
				if err != nil {
					t.Fatal(err)
				}
				if text, err := io.ReadAll(plain); string(text) != `{"c":1000}` {
					t.Errorf("compressed was %s, %v", text, err)
				}
			}
		}
	})

	t.Run("lua", func(t *testing.T) {
		if !onEnvoy(t) {
			if code, _ := e.get("shop.example", "/lua"); code != http.StatusServiceUnavailable {
				t.Errorf("a route with a script has status %d", code)
			}
			return
		}
		for _, tt := range []struct{ header, want string }{
			{"x-t: 1", "200 he x-t=1 x-t-calls=1 x-t-sees=nil"},
			{"x-t-stop: 1", "403 no"},
			{"x-t-fail: 1", "500 a "},
			{"x-t-loop: 1", "500 a "},
			{"x-t-hold: 1", "500 a "},
			{"x-t-call: 1", "500 a "},
			{"x-t: 2", "200 he x-t=2 x-t-calls=7 x-t-sees=nil"},
		} {
			res, body := e.exchange("POST", "/lua", "hello", tt.header)
			if got := fmt.Sprint(res.StatusCode, " ", body, " ", res.Header.Get("saw")); strings.TrimSpace(got) != strings.TrimSpace(tt.want) {
				t.Errorf("with %s: %s, want %s", tt.header, got, tt.want)
			}
		}
	})
	requireNoNacks(t, s)
}
