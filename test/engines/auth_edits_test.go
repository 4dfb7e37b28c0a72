package engines

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"testing"

	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	"google.golang.org/protobuf/encoding/prototext"

	pb "supercluster/api/gen/supercluster/v1"
)

// scriptedAuthorization responds with the message in the request header x-reply.
type scriptedAuthorization struct {
	authv3.UnimplementedAuthorizationServer
}

func (scriptedAuthorization) Check(_ context.Context, in *authv3.CheckRequest) (*authv3.CheckResponse, error) {
	res := &authv3.CheckResponse{}
	return res, prototext.Unmarshal([]byte(in.GetAttributes().GetRequest().GetHttp().GetHeaders()["x-reply"]), res)
}

func TestEnvoy_ExternalAuthorizationEdits(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	r.authorization(t, "", "opa", scriptedAuthorization{})
	r.Register(t, "sso", runHandler(t, func(w http.ResponseWriter, q *http.Request) {
		size, _ := io.Copy(io.Discard, q.Body)
		w.Header().Set("x-user", fmt.Sprint(size, q.Header["X-Forwarded-Host"], len(q.Cookies())))
	}))
	e := guardedEnvoy(t, r, map[string]*pb.Access{
		"grpc": {External: &pb.ExternalAuthorization{Service: "opa", Timeout: patiently}},
		"http": {External: &pb.ExternalAuthorization{Service: "sso", Path: "/", Timeout: patiently, Take: []string{"x-user"}}},
	})
	const unchanged = "200 x-user=a /grpc?a=1&b=2 []"
	for reply, want := range map[string]string{
		`ok_response {headers {header {key: "X-User" value: "b"}}}`:                                                     "200 x-user=b /grpc?a=1&b=2 []",
		`ok_response {headers {header {key: "x-user" value: "b"} append {value: true}}}`:                                "200 x-user=a,b /grpc?a=1&b=2 []",
		`ok_response {headers {header {key: "verified_plan" value: "b"}}}`:                                              unchanged,
		`ok_response {headers {header {key: "x-user" value: "b\r\nx-role: admin"}}}`:                                    "500   []",
		`ok_response {headers_to_remove: ["x-user", "host", ":path"]}`:                                                  "200  /grpc?a=1&b=2 []",
		`ok_response {response_headers_to_add {header {key: "x-note" value: "b"}}}`:                                     "200 x-user=a /grpc?a=1&b=2 [b]",
		`ok_response {query_parameters_to_set {key: "b" value: "3"} query_parameters_to_remove: "a"}`:                   "200 x-user=a /grpc?b=3 []",
		`ok_response {query_parameters_to_set {key: "b" value: "3 4"}}`:                                                 "500   []",
		`status {code: 7} ok_response {}`:                                                                               "403   []",
		`status {code: 16} denied_response {status {code: 401} body: "no" headers {header {key: "x-note" value: "b"}}}`: "401 no  [b]",
		`an error`: "503   []",
	} {
		res, body := e.exchange("GET", "/grpc?a=1&b=2", "", "x-user: a", "x-reply: "+reply)
		if got := fmt.Sprintf("%d %s %s %v", res.StatusCode, body, res.Header.Get("path"), res.Header["X-Note"]); got != want {
			t.Errorf("%s: %q, want %q", reply, got, want)
		}
	}
	// The check announces no body and has every cookie. A client can neither choose its host nor drop its result.
	res, body := e.exchange("POST", "/http", "four", "connection: x-user", "x-forwarded-host: other.example", "cookie: a=1; b=2")
	if body != "cookie=a=1; b=2 x-user=0 [shop.example] 2" || res.Header.Get("received") != "4" {
		t.Errorf("status %d, body %q, headers %v", res.StatusCode, body, res.Header)
	}
}
