package differential

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
)

// scenario has the processes of a test that needs no Consul.
type scenario struct {
	*procs.Group
	t      *testing.T
	binary string
}

func newScenario(t *testing.T) scenario {
	t.Parallel()
	binary := serverBinary(t)
	group := procs.GroupFor(t)
	return scenario{group, t, binary}
}

// region starts servers, and waits until each accepts writes.
func (s scenario) region(n int) (*procs.Region, []*side) {
	region, err := s.StartRegion(s.t.Context(), s.binary, n)
	must(s.t, err)
	servers := make([]*side, n)
	for i := range servers {
		servers[i] = newSide(s.t, region.Listen[i]["http"], "")
		servers[i].await(region.Servers[i], put("/v1/kv/ready", "").request, "true")
	}
	return region, servers
}

func (s scenario) cli(args ...string) string {
	var stderr strings.Builder
	cmd := exec.CommandContext(s.t.Context(), s.binary, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		s.t.Fatalf("%v: %v: %s", args, err, &stderr)
	}
	return string(out)
}

// want requires a status, and a text in the body.
func (s *side) want(r request, status int, text string) response {
	s.t.Helper()
	res := s.do(r)
	if res.status != status || !strings.Contains(res.body, text) {
		s.t.Fatalf("%s: got %s, want %d with %q", r, res, status, text)
	}
	return res
}

func registration(address string, port int) request {
	return put("/v1/catalog/register", fmt.Sprintf(`{"Node":"Host_1","Address":%q,"Service":{"Service":"web","Port":%d}}`, address, port)).request
}

func TestConsulServers_Consistency(t *testing.T) {
	region, servers := newScenario(t).region(3)
	const writes = 30
	for i := range writes {
		writer, reader, port := servers[i%3], servers[(i+1+i/3%2)%3], 1000+i
		writer.want(registration("10.0.0.1", port), http.StatusOK, "true")
		reader.want(get("/v1/health/service/web"), http.StatusOK, fmt.Sprint(`"Port":`, port))
		writer.want(put("/v1/kv/port", fmt.Sprint(port)).request, http.StatusOK, "true")
		reader.want(get("/v1/kv/port?raw"), http.StatusOK, fmt.Sprint(port))
	}

	last, survivor := fmt.Sprint(1000+writes-1), servers[0]
	survivor.want(get("/v1/kv/port?raw"), http.StatusOK, last)
	must(t, region.Servers[1].Kill())
	must(t, region.Servers[2].Kill())
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	must(t, procs.WaitUntil(ctx, "the loss of the leader", func(context.Context) bool { return survivor.do(get("/v1/status/leader")).body == `""` }, region.Servers[0]))
	for _, path := range []string{"/v1/health/service/web?", "/v1/kv/port?raw&"} {
		survivor.want(get(path+"stale"), http.StatusOK, last)
		survivor.want(get(path), http.StatusInternalServerError, "No cluster leader")
	}
}

func TestConsulServers_Restore(t *testing.T) {
	s := newScenario(t)
	region, servers := s.region(1)
	server := servers[0]
	create := func(kind string, r request) string {
		res := server.want(r, http.StatusOK, "ID")
		server.learn(placeholder(kind, 0), &res)
		return placeholder(kind, 0)
	}
	g := &generator{Rand: rand.New(rand.NewPCG(1, 0))}
	for range 20 {
		server.want(g.catalogRegister().request, http.StatusOK, "true")
	}
	server.want(registration("10.0.0.1", 80), http.StatusOK, "true")
	session := create(sessionID, put("/v1/session/create", `{"Node":"Host_1","Checks":[],"TTL":"1h","Behavior":"delete"}`).request)
	create(queryID, request{http.MethodPost, "/v1/query", `{"Name":"q","Session":"` + session + `","Service":{"Service":"web"}}`})
	server.want(put("/v1/kv/lock?flags=7&acquire="+session, "held").request, http.StatusOK, "true")
	before := map[string]string{}
	for path, text := range map[string]string{
		"catalog/nodes": "Host_1", "health/state/any": "a check", "health/service/web": "Host_1", "session/list": session, "kv/lock": session, "query": session,
	} {
		before[path] = server.want(get("/v1/"+path), http.StatusOK, text).body
	}

	made := s.cli("backup", "create", "--plaintext", "--out", t.TempDir(), "--server", region.GRPC[0])
	file := regexp.MustCompile(`/\S+\.scbackup`).FindString(made)
	must(t, region.Servers[0].Kill())
	must(t, os.RemoveAll(region.Folders[0]))
	s.cli("backup", "restore", "--config", region.Configs[0], file)
	must(t, region.Restart(0))
	server.await(region.Servers[0], put("/v1/session/renew/"+session, "").request, session)
	for path, body := range before {
		server.want(get("/v1/"+path), http.StatusOK, body)
	}

	// The lock and the query still end with the node of their session.
	server.want(get("/v1/query/q/execute"), http.StatusOK, "Host_1")
	server.want(put("/v1/catalog/deregister", `{"Node":"Host_1"}`).request, http.StatusOK, "true")
	server.await(region.Servers[0], get("/v1/session/list"), emptyList)
	server.want(get("/v1/kv/lock"), http.StatusNotFound, "")
	server.await(region.Servers[0], get("/v1/query"), emptyList)
}

// A service that is registered in dc2 is routed by an Envoy of dc1.
func TestConsulServers_EnvoyAndFederation(t *testing.T) {
	s := newScenario(t)
	envoy := need.Program(t, "make tools", procs.FindEnvoy("", "../.."), "envoy")
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("hello")) }))
	defer backend.Close()
	offset, err := procs.FreeDevOffset(3) // the gateway uses a port of the third region
	must(t, err)
	at := func(port int) string { return fmt.Sprint("127.0.0.1:", port+offset) }
	dev, err := s.Start("dev", s.binary, "dev", "--regions", "2", "--data-dir", filepath.Join(s.Dir, "data"), "--port-offset", fmt.Sprint(offset))
	must(t, err)
	dc1, dc2 := newSide(t, at(8500), ""), newSide(t, at(8510), "")
	dc2.await(dev, registration("127.0.0.1", backend.Listener.Addr().(*net.TCPAddr).Port), "true")
	dc1.await(dev, get("/v1/health/service/web?dc=dc2"), "Host_1")

	s.cli("route", "put", "all", "--host", "*", "--service", "web", "--server", at(8502))
	proxy := procs.RunEnvoy(t, envoy, s.cli("proxy", "bootstrap", "edge", "--listen", at(8520), "--server", at(8502)))
	newSide(t, at(8520), "").await(proxy, get("/"), "hello")
}
