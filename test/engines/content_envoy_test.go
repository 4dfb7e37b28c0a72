package engines

import (
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/auth"
	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/testxds"
	"supercluster/xds/resources"
)

// contentSite is a gateway whose proxy allows one directory, and which also serves the tenant acme.
type contentSite struct {
	*edgeSite
	server *running
	secure string // the address for HTTPS and HTTP/3
	tls    *tls.Config
	// allowed is the allowed directory, and outside one whose name starts like it.
	allowed, outside string
	old              bool // Envoy is older than 1.40
}

func TestEnvoy_Content(t *testing.T) { testContent(t, "1.40") }

func testEnvoy_ContentOnOlderVersions(t *testing.T) {
	for _, version := range []string{"1.38", "1.39"} {
		t.Run(version, func(t *testing.T) {
			t.Setenv("ENVOY_BIN", testxds.OlderEnvoy(t, version))
			testContent(t, version)
		})
	}
}

func testContent(t *testing.T, version string) {
	envoyBinary(t)
	r, port, dir := newRegistry(t), freePort(t), t.TempDir()
	r.Tenants(t)
	ca, secure, pem := testca.New(), freePort(t), filepath.Join(dir, "shop")
	testca.Write(pem, ca.Issue(testca.Names("shop.example")))
	r.Policy(t, &pb.Resource{Value: &pb.Resource_Gateway{Gateway: &pb.Gateway{
		Name: "edge", Proxies: []string{"*"}, Serves: []*pb.ServedHosts{{Tenant: "acme", Hosts: []string{"acme.example"}}},
		Listeners: []*pb.GatewayListener{{Name: "web", Address: "127.0.0.1", Port: uint32(port)}, {
			Name: "secure", Address: "127.0.0.1", Port: uint32(secure), Protocol: pb.ListenerProtocol_LISTENER_PROTOCOL_HTTPS, Http3: true,
			Certificates: []*pb.ServedCertificate{{Certificate: pem + ".pem", Key: pem + ".key"}},
		}},
	}}})
	r.Register(t, "echo", handler(t, func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.Method, " ", r.RequestURI) }))
	r.Register(t, "origin", origin(t))
	r.Register(t, "sink", sink(t))
	r.authenticator(t, auth.Config{}, testxds.ConsumerOf("default", "ann", ""), testxds.ConsumerOf("default", "bob", ""))
	s := &contentSite{server: start(t, r), allowed: filepath.Join(dir, `w"w w`), outside: filepath.Join(dir, `w"w w-private`), old: version != "1.40"}
	e := runEnvoyWith(t, resources.EnvoyBootstrapOptions{
		ID: "edge-1", Servers: []string{s.server.address}, Region: "dc1", Gateway: "edge", AllowPaths: []string{s.allowed},
	}, "--concurrency", "3")
	s.secure, s.tls = fmt.Sprintf("127.0.0.1:%d", secure), &tls.Config{RootCAs: ca.Pool(), ServerName: "shop.example"}
	e.listen = fmt.Sprintf("127.0.0.1:%d", port)
	e.client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	s.edgeSite = &edgeSite{registryOf: r, envoy: e}
	for _, tt := range []struct {
		name string
		test func(*testing.T, *contentSite)
	}{
		{"files", testFiles},
		{"validators and ranges", testFileValidators},
		{"paths stay in the directory", testFileConfinement},
		{"fallback and service", testFileFallbacks},
		{"policies of files", testFilePolicies},
		{"files over HTTP/3", testFilesOverHTTP3},
		{"body size", testBodySize},
		{"body size of streams", testBodySizeOfStreams},
		{"cache", testCache},
		{"cache and writes", testCacheWrites},
		{"cache and concurrent misses", testCacheConcurrentMisses},
		{"cache keys", testCacheKeys},
		{"cache and policies", testCachePolicies},
		{"cache and credentials", testCacheCredentials},
		{"cache bound", testCacheBound},
		{"hidden files", testHiddenFiles},
		{"large templates", testLargeTemplates},
		{"cache with edits", testCacheWithEdits},
		{"error pages with limits", testErrorPagesWithLimits},
		{"error pages", testErrorPages},
	} {
		t.Run(tt.name, func(t *testing.T) {
			e.t = t
			tt.test(t, s)
		})
	}
	requireNoNacks(t, s.server)
	if !onEnvoy(t) {
		return
	}
	if log := e.process.Output(); strings.Contains(log, "[error][lua]") {
		t.Errorf("a script failed:\n%s", log)
	}
}

// tree writes files below a directory, and returns the directory.
func tree(t *testing.T, dir string, files map[string]string) string {
	t.Helper()
	for name, text := range files {
		path := filepath.Join(dir, name)
		check(os.MkdirAll(filepath.Dir(path), 0o700))
		check(os.WriteFile(path, []byte(text), 0o600))
	}
	return dir
}

// expect sends a request such as "GET /a" without changing its target, and compares the status and
// the body. Headers whose names start with `<` are expected in the response, with an empty value if absent.
func (s *contentSite) expect(t *testing.T, request, want string, headers ...string) *http.Response {
	t.Helper()
	method, target, _ := strings.Cut(request, " ")
	req, err := http.NewRequestWithContext(t.Context(), method, "http://"+s.listen, nil)
	check(err)
	req.Host, req.URL.Opaque = "shop.example", "//shop.example"+target
	req.Header.Set("accept-encoding", "identity")
	wanted := map[string]string{}
	for _, h := range headers {
		switch name, value, _ := strings.Cut(h, ": "); {
		case name[0] == '<':
			wanted[name[1:]] = value
		case name == "host":
			req.Host, req.URL.Opaque = value, "//"+value+target
		default:
			req.Header.Set(name, value)
		}
	}
	res, body := s.send(t, req)
	got := strings.TrimSpace(fmt.Sprint(res.StatusCode, " ", body))
	if start, open := strings.CutSuffix(want, "*"); got != want && !(open && strings.HasPrefix(got, start)) {
		t.Errorf("%s %q: got %.200q, want %.200q", request, headers, got, want)
	}
	for name, value := range wanted {
		if got := strings.Join(res.Header.Values(name), "|"); got != value {
			t.Errorf("%s %q: %s is %q, want %q", request, headers, name, got, value)
		}
	}
	return res
}

func (s *contentSite) send(t *testing.T, req *http.Request) (*http.Response, string) {
	t.Helper()
	res, err := s.client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err != nil {
		t.Fatalf("%s: %v", req.URL, err)
	}
	return res, string(body)
}

// nobody is an access policy that rejects the clients of these tests.
func nobody() *pb.Access {
	return &pb.Access{Allow: []*pb.AccessRule{{Clients: []string{"192.0.2.0/24"}}}, LiteralPaths: true}
}

func setting(name, value string) *pb.MessageChange {
	return &pb.MessageChange{Headers: &pb.HeaderChange{SetTemplate: map[string]string{name: value}}}
}
