package e2e

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/wait"
)

// Both proxies, a gRPC client and DNS find a service, and follow a change that is made after the leader was killed.
func TestThreeNodes(t *testing.T) {
	r := startThreeNodes(t)
	ports, err := procs.FreePorts(4)
	if err != nil {
		t.Fatal(err)
	}
	address := func(i int) string { return fmt.Sprint("127.0.0.1:", ports[i]) }
	r.command("route", "put", "shop", "--host", "*", "--service", "web")
	_, err = r.group.Start("builtin", r.binary, "proxy", "run", "edge-1", "--engine", "builtin",
		"--listen", address(0), "--admin", address(1), "--server", strings.Join(r.GRPC, ","))
	if err != nil {
		t.Fatal(err)
	}
	proxies := map[string]string{"the built-in proxy": address(0)}
	if envoy := procs.FindEnvoy("", root); envoy != "" {
		procs.RunEnvoy(t, envoy, r.command("proxy", "bootstrap", "edge-2", "--listen", address(2), "--admin", address(3)))
		proxies["Envoy"] = address(2)
	} else {
		t.Run("Envoy", func(t *testing.T) { need.Missing(t, "there is no Envoy: run `make tools`") })
	}
	bootstrap := "GRPC_XDS_BOOTSTRAP_CONFIG=" + r.command("proxy", "bootstrap", "--grpc", "client-1")

	// moveServices points web to a new backend and api to a node, and waits until every client has noticed.
	moveServices := func(node int) {
		greeting := "hello from " + r.Nodes[node]
		web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, greeting) }))
		t.Cleanup(web.Close)
		port := r.register("web", web.Listener.Addr().String())
		r.register("api", r.GRPC[node])
		for name, proxy := range proxies {
			r.await(name, greeting, func() (string, error) { return get(proxy) })
		}
		r.await("DNS", "port "+port, func() (string, error) { return resolvePort(t.Context(), r.Listen[node]["dns"]) })
		r.await("the gRPC client", r.GRPC[node]+" says SERVING", func() (string, error) {
			return r.output([]string{bootstrap}, "go", "run", root+"/chaos/clients/ask", "xds:///api")
		})
	}
	moveServices(slices.Index(r.GRPC, r.Leader))
	leader, err := r.AwaitLeader(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := leader.Kill(); err != nil {
		t.Fatal(err)
	}
	moveServices((slices.Index(r.Servers, leader) + 1) % len(r.Servers))
}

type threeNodes struct {
	*procs.Region
	t      *testing.T
	binary string
	group  *procs.Group
}

func startThreeNodes(t *testing.T) *threeNodes {
	r := &threeNodes{t: t, binary: need.Server(t), group: procs.GroupFor(t)}
	t.Setenv("XDG_CONFIG_HOME", filepath.Join(r.group.Dir, "config")) // hides the user's contexts
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	var err error
	if r.Region, err = r.group.StartRegion(ctx, r.binary, 3); err != nil {
		t.Fatal(err)
	}
	return r
}

// await repeats a query until it succeeds with a result that contains want.
func (r *threeNodes) await(what, want string, query func() (string, error)) (got string) {
	r.t.Helper()
	var err error
	succeeded := wait.WithBackoff(2*time.Minute, func() bool {
		got, err = query()
		return err == nil && strings.Contains(got, want)
	})
	if !succeeded {
		r.t.Fatalf("%s: got %q and the error %v, want %q", what, got, err, want)
	}
	return got
}

func (r *threeNodes) output(env []string, program string, args ...string) (string, error) {
	cmd := exec.CommandContext(r.t.Context(), program, args...)
	cmd.Env, cmd.Stderr = append(os.Environ(), env...), r.t.Output()
	out, err := cmd.Output()
	return string(out), err
}

// command repeats an idempotent command until it succeeds, since an election can interrupt it.
func (r *threeNodes) command(args ...string) string {
	r.t.Helper()
	servers := []string{"SUPERCLUSTER_SERVER=" + strings.Join(r.GRPC, ",")}
	return r.await(strings.Join(args, " "), "", func() (string, error) { return r.output(servers, r.binary, args...) })
}

// register replaces the only instance of a service, and returns its port.
func (r *threeNodes) register(service, address string) string {
	host, port, _ := strings.Cut(address, ":")
	r.command("service", "register", service, "--id", service, "--address", host, "--port", port)
	return port
}

func get(address string) (string, error) {
	client := http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Get("http://" + address)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	return string(body), err
}

func resolvePort(ctx context.Context, server string) (string, error) {
	resolver := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, server)
	}}
	_, records, err := resolver.LookupSRV(ctx, "", "", "web.service.sc.internal.")
	if len(records) != 1 {
		return fmt.Sprint(len(records), " records"), err
	}
	return fmt.Sprint("port ", records[0].Port), err
}
