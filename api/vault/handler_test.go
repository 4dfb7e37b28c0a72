package vault

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"google.golang.org/grpc"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/access"
)

// released is a Gate with the methods of release 0.3.0, and a native API that serves only the caller "admin".
type released struct {
	grpc.ClientConnInterface
	caller access.Principal
	calls  string
}

func (g *released) Authenticate(*http.Request) (access.Principal, error) {
	if g.caller.Name == "" {
		return g.caller, fault.New(fault.Unauthenticated, "no token")
	}
	return g.caller, nil
}

func (*released) Admit(_ *http.Request, caller access.Principal, _ string, want access.Request) error {
	if !caller.Allows(want) {
		return fault.New(fault.Denied, "rejected by the gate")
	}
	return nil
}

func (g *released) Invoke(_ context.Context, method string, _, _ any, _ ...grpc.CallOption) error {
	if g.caller.Name != "admin" {
		return fault.New(fault.Denied, "rejected by the native API")
	}
	g.calls += method
	return nil
}

// serveReleased sends "METHOD PATH [BODY]" to a Handler with the fields of release 0.3.0. text is the
// response, followed by the native calls that succeeded.
func serveReleased(ctx context.Context, caller access.Principal, line string) (code int, text string) {
	g := &released{caller: caller}
	h := &Handler{
		Gate: g, Secrets: pb.NewSecretServiceClient(g), Resources: pb.NewResourceServiceClient(g), RBAC: pb.NewRBACServiceClient(g),
		Revoke:       func(ctx context.Context) error { return g.Invoke(ctx, "Revoke", nil, nil) },
		HasNamespace: func(_, _ string) bool { return true },
		Sealed:       func(context.Context) bool { return false },
		Ready:        func() bool { return true },
		Region:       "dc1",
	}
	parts, w := strings.SplitN(line+" ", " ", 3), httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequestWithContext(ctx, parts[0], "/v1/"+parts[1], strings.NewReader(parts[2])))
	return w.Code, w.Body.String() + g.calls
}

func callerWith(name string, kinds ...string) access.Principal {
	rules := access.CompileRules([]*pb.RoleRule{{Verbs: []string{"get", "list", "reveal", "put", "delete", "use"}, Kinds: kinds}}, "")
	return access.Principal{Name: name, Rights: access.NewRights([]access.Source{{Tenant: "default", Namespaces: []string{"default"}, Rules: rules}})}
}

func TestHandler_ServesWithReleasedFields(t *testing.T) {
	admin, byPath, nobody := callerWith("admin", "secret", "vault-path"), callerWith("app", "vault-path"), access.Principal{}
	granted := admin
	granted.Credential.Granted = true
	for _, c := range []struct {
		caller access.Principal
		line   string
		code   int
		want   string
	}{
		{nobody, "GET sys/health", 200, "dc1"},
		{admin, "GET secret/data/a", 200, "RevealSecret"},
		{admin, `PUT secret/data/a {"data":{"k":"v"}}`, 200, "PutSecret"},
		{admin, "LIST secret/metadata/", 404, "/List"},
		{admin, "DELETE secret/metadata/a", 204, "/Delete"},
		{admin, "GET secret/config", 200, "max_versions"},
		{admin, "GET sys/mounts", 200, "kv_secret"},
		{admin, "GET sys/mounts/secret", 200, "kv_secret"},
		{admin, "GET sys/internal/ui/mounts/secret/a", 200, `"version":"2"`},
		{admin, `PUT sys/mounts/secret/tune {"options":{"version":"2"}}`, 204, ""},
		{admin, "GET auth/token/lookup-self", 200, "WhoAmI"},
		{admin, "PUT auth/token/renew-self/", 200, "client_token"},
		{admin, "PUT auth/token/revoke-self", 204, "Revoke"},
		{admin, "GET auth/token/revoke-self", 405, "unsupported operation"},
		{admin, `PUT sys/capabilities-self {"path":"secret/subkeys/a"}`, 200, `["read"]`},

		{nobody, "GET secret/data/a", 403, "no token"},
		{nobody, "PUT auth/token/revoke-self", 403, "no token"},
		{byPath, "GET secret/data/a", 403, "by the native API"},
		{byPath, `PUT secret/data/a {"data":{"k":"v"}}`, 403, "by the gate"},
		{byPath, `PUT sys/capabilities-self {"path":"secret/data/a"}`, 200, `["deny"]`},
		{granted, "GET secret/data/a", 403, "permission denied"},

		{nobody, "PUT auth/approle/login", 400, "not supported"},
		{admin, "PUT auth/token/create", 400, "not supported"},
		{admin, "PUT sys/capabilities", 400, "not supported"},
		{admin, "LIST sys/policies/acl", 400, "not supported"},
		{admin, `PUT sys/mounts/secret/tune {"options":{"version":"1"}}`, 400, "not supported"},
		{admin, `PUT sys/mounts/transit {"type":"transit"}`, 400, "not supported"},
		{admin, "PUT transit/encrypt/a", 400, "no secrets engine"},
		{byPath, "PUT transit/encrypt/a", 400, "not supported"},
	} {
		if code, text := serveReleased(t.Context(), c.caller, c.line); code != c.code || !strings.Contains(text, c.want) {
			t.Errorf("%s as %q: got %d %s, want %d with %q", c.line, c.caller.Name, code, text, c.code, c.want)
		}
	}
	for _, p := range sysPrefixes {
		for _, method := range []string{"GET", "LIST", "PUT", "PATCH", "DELETE"} {
			if code, text := serveReleased(t.Context(), admin, method+" "+p.prefix+"/a"); code != http.StatusBadRequest && code != http.StatusMethodNotAllowed {
				t.Errorf("%s %s/a: got %d %s, want 400 or 405", method, p.prefix, code, text)
			}
		}
	}
}
