package engines

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
)

func TestEnvoy_DenyRulesAndLimitStatus(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	r.Register(t, "busy", runHandler(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTooManyRequests) }))
	r.Routing(t, "busy", &pb.Route{Prefix: "/busy", Service: "busy"})
	r.limit(t, "busy", `target {kind: TARGET_KIND_ROUTE name: "busy"} status: 503 rates {requests: 1`+hourly+`}`)
	r.limit(t, "usual", `rates {requests: 1`+hourly+`}`)
	e := guardedEnvoy(t, r, map[string]*pb.Access{
		"here":      {Deny: []*pb.AccessRule{{Clients: []string{"127.0.0.0/8"}}}, Allow: []*pb.AccessRule{{Clients: []string{"127.0.0.1"}}}},
		"elsewhere": {Deny: []*pb.AccessRule{{Clients: []string{"192.0.2.0/24"}}, {Methods: []string{"POST"}}}},
		"paths":     {Deny: []*pb.AccessRule{{Paths: []string{"/paths/admin"}}}},
	})
	e.wants("deny outranks allow", "403", "/here")
	e.wants("no rule matches", "200", "/elsewhere")
	if res, _ := e.exchange("POST", "/elsewhere", ""); res.StatusCode != http.StatusForbidden {
		t.Errorf("a denied method: %d", res.StatusCode)
	}
	e.wants("beside the path", "200", "/paths/administrator")
	for _, path := range []string{"/paths/admin", "/paths/admin/x", "/paths/%61dmin", "/paths//admin", "/paths/x/..%2Fadmin", "/paths/admin;a"} {
		if got := e.outcome(path); got != "403" && got != "400" {
			t.Errorf("%s: %s", path, got)
		}
	}
	e.wants("the service's own 429 stays", "429", "/busy")
	e.wants("beyond the rate", "503", "/busy")
	e.wants("another route of the host", "200", "/usual")
	e.wants("beyond its rate", "429", "/usual")
}

func TestEnvoy_ExternalAuthorizationWithLogin(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	r.Register(t, "sso", runHandler(t, func(w http.ResponseWriter, q *http.Request) {
		switch q.Header.Get("cookie") {
		case "good", "accepted":
			w.Header()["Set-Cookie"] = []string{"a=1", "b=2"}
			w.Header().Set("x-user", fmt.Sprint(q.RequestURI, q.Header["X-Original-Uri"], q.Header["X-Secret"]))
			if q.Header.Get("cookie") == "accepted" {
				w.WriteHeader(http.StatusAccepted)
			}
		case "banned":
			http.Error(w, "banned", http.StatusForbidden)
		case "fail":
			w.WriteHeader(http.StatusInternalServerError)
		case "switch":
			w.WriteHeader(http.StatusSwitchingProtocols)
		case "hang":
			<-q.Context().Done()
		default:
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	external := func(change func(*pb.ExternalAuthorization)) *pb.Access {
		x := &pb.ExternalAuthorization{Service: "sso", Path: "/auth", Timeout: patiently, Take: []string{"x-user"}, Headers: map[string]string{"X-Original-URI": "${uri}"}}
		change(x)
		return &pb.Access{External: x}
	}
	short := durationpb.New(50 * time.Millisecond)
	e := guardedEnvoy(t, r, map[string]*pb.Access{
		"strict": external(func(*pb.ExternalAuthorization) {}),
		"any":    external(func(x *pb.ExternalAuthorization) { x.Accept_2Xx = true }),
		"login":  external(func(x *pb.ExternalAuthorization) { x.LoginUrl = "https://id.example/?next=${uri}" }),
		"late":   external(func(x *pb.ExternalAuthorization) { x.Accept_2Xx, x.Timeout = true, short }),
		"open":   external(func(x *pb.ExternalAuthorization) { x.Accept_2Xx, x.OnError = true, pb.OnError_ON_ERROR_ALLOW }),
		"down":   external(func(x *pb.ExternalAuthorization) { x.Accept_2Xx, x.Service = true, "nobody" }),
	})
	for _, path := range []string{"/strict?a=%25", "/any?a=%25", "/login?a=%25"} {
		e.wants("allowed", "200 cookie=good x-user=/auth["+path+"] []", path, "cookie: good", "x-user: root", "x-original-uri: /public", "x-secret: s")
		e.wants("it fails", "503", path, "cookie: fail")
		if res, body := e.exchange("GET", path, "", "cookie: banned"); res.StatusCode != http.StatusForbidden || body != "banned\n" {
			t.Errorf("%s: the refusal is %d %q", path, res.StatusCode, body)
		}
		if res, _ := e.exchange("POST", path, "body", "cookie: good"); fmt.Sprint(res.StatusCode, res.Header["Set-Cookie"]) != "200 [a=1 b=2]" {
			t.Errorf("%s: %d with the cookies %q", path, res.StatusCode, res.Header["Set-Cookie"])
		}
	}
	e.wants("202 allows", "200 cookie=accepted x-user=/auth[/any] []", "/any", "cookie: accepted")
	e.wants("202 does not allow", "202", "/login", "cookie: accepted")
	e.wants("an informational status", "503", "/any", "cookie: switch")
	e.wants("no login page", "401", "/any")
	res, _ := e.exchange("GET", "/login/a?b", "", "x-supercluster-scratch-login: https://evil.example")
	if got := fmt.Sprint(res.StatusCode, res.Header["Location"]); got != "302 [https://id.example/?next=/login/a?b]" {
		t.Errorf("without a session: %s", got)
	}
	e.wants("it hangs", "503", "/late", "cookie: hang")
	e.wants("it is down", "503", "/down", "cookie: good")
	e.wants("it fails, and the policy allows", "200 cookie=fail", "/open", "cookie: fail", "x-user: root")
}
