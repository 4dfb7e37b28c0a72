package engines

import (
	"net/http"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
)

func TestEnvoy_ExternalAuthorizationWithClientHeaders(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	r.Register(t, "dead", freePort(t))
	r.Register(t, "sso", runHandler(t, func(w http.ResponseWriter, q *http.Request) {
		if code := q.Header.Get("x-code"); code != "" { // as a sidecar in front of the service responds
			w.Header().Set("grpc-status", code)
		}
		if q.Header.Get(q.Header.Get("x-refuse")) != "" {
			w.WriteHeader(http.StatusForbidden)
		}
	}))
	policies := map[string]*pb.Access{}
	for name, x := range map[string]*pb.ExternalAuthorization{
		"all":      {Service: "sso", SendAll: true, Take: []string{"x-auth-user"}, Headers: map[string]string{"x-original-uri": "${uri}", "x_role": ""}},
		"open":     {Service: "sso", SendAll: true, OnError: pb.OnError_ON_ERROR_ALLOW},
		"down":     {Service: "dead", SendAll: true},
		"listed":   {Service: "dead", Send: []string{"Content-Type"}},
		"template": {Service: "dead", Headers: map[string]string{"content-type": "${header.content-type}"}},
	} {
		x.Path, x.Timeout = "/", patiently
		policies[name] = &pb.Access{External: x}
	}
	e := guardedEnvoy(t, r, policies)

	// Envoy reports its own errors with status 200 if a request has the content type of gRPC.
	for _, c := range []struct{ path, code, want string }{
		{"/down", "", "14"},
		{"/listed", "", "14"},
		{"/template", "", "14"},
		{"/all", "", ""},
		{"/all", "0", ""},
		{"/all", "7", "7"},
		{"/all", "14", "14"},
		{"/all", "16", "16"},
		{"/open", "14", ""},
		{"/open", "7", "7"},
	} {
		res, body := e.exchange("POST", c.path, "", "content-type: application/grpc", "x-code: "+c.code)
		if got := res.Header.Get("grpc-status"); got != c.want || res.StatusCode != http.StatusOK {
			t.Errorf("%+v: status %d, gRPC status %q, body %q", c, res.StatusCode, got, body)
		}
	}

	for name, sent := range map[string]bool{
		"x_api_key": true, "x_original_uri": false, "x-forwarded_uri": false, "x_forwarded_for": false, "x_auth-user": false, "x-role": false,
	} {
		if res, _ := e.exchange("GET", "/all", "", "x-refuse: "+name, name+": forged"); (res.StatusCode == http.StatusForbidden) != sent {
			t.Errorf("%s: status %d; the service should receive it: %t", name, res.StatusCode, sent)
		}
	}
}
