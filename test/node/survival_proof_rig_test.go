//go:build full

package node

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/testcli"
	"supercluster/test/testutil/wait"
)

// proofPatience is far above the promised 15 s, for machines that are overloaded.
const proofPatience = 2 * time.Minute

// securedGroup is three regions of one server process each, with TLS and access control. The last one is the witness.
type securedGroup struct {
	*testing.T
	group   *procs.Group
	binary  string
	ca      *testca.Authority
	regions []*procs.Region
	// programs are the clients, whose output a failed test prints.
	programs map[string]*procs.Process
}

func startSecuredGroup(t *testing.T) *securedGroup {
	g := &securedGroup{T: t, group: procs.GroupFor(t), binary: need.Server(t), ca: testca.New(), programs: map[string]*procs.Process{}}
	testca.Write(g.path("ca"), g.ca.Certificate)
	for name, subject := range map[string]string{"node": "127.0.0.1", "ops": "ops", "caller": "caller"} {
		testca.Write(g.path(name), g.ca.Issue(testca.Names(subject)))
	}
	t.Cleanup(func() {
		for i, r := range g.regions {
			g.programs[fmt.Sprint("dc", i+1)] = r.Servers[0]
		}
		for name, p := range g.programs {
			_ = p.Kill() // an orderly shutdown would wait for the others
			if t.Failed() {
				t.Logf("%s:\n%s", name, p.Tail())
			}
		}
	})
	for i, name := range []string{"dc1", "dc2", "dc3"} {
		g.succeeds("", "region init --name "+name+" --out "+g.path(name))
		federation, key := g.address(), base64.StdEncoding.EncodeToString([]byte(rand.Text() + rand.Text())[:32])
		g.regions = append(g.regions, importOK(g.group.StartRegionAt(within(t, proofPatience), g.binary, 1, procs.Place{
			Name: name, Identity: g.path(name), Etcd: true, Vault: true, TLS: g.tlsConfig("ops"),
			Federation: func(int) (string, string, error) { return federation, federation, nil },
			Settings: map[string]any{
				"tls":       map[string]string{"cert": g.path("node.pem"), "key": g.path("node.key"), "client-ca": g.path("ca.pem")},
				"operators": []string{"ops"}, "federation": map[string]bool{"host-group": true}, "consul": map[string]bool{"enabled": true},
				"secrets": map[string]string{"key": g.write(name+".secrets", key)},
			},
		})))
		if i > 0 {
			g.operate(i, g.operate(0, "", "federation invite --share default"), "federation join -")
		}
	}
	return g
}

func (g *securedGroup) path(name string) string { return filepath.Join(g.group.Dir, name) }

func (g *securedGroup) write(name, text string) (path string) {
	importOK(0, os.WriteFile(g.path(name), []byte(text), 0o600))
	return g.path(name)
}

func (g *securedGroup) read(name string) string {
	text, _ := os.ReadFile(g.path(name))
	return string(text)
}

func (g *securedGroup) address() string {
	return fmt.Sprint("127.0.0.1:", importOK(procs.FreePorts(1))[0])
}

func (g *securedGroup) listener(region int, name string) string {
	return g.regions[region].Listen[0][name]
}

// tlsConfig has a client certificate for each name.
func (g *securedGroup) tlsConfig(names ...string) *tls.Config {
	config := &tls.Config{RootCAs: g.ca.Pool()}
	for _, name := range names {
		config.Certificates = append(config.Certificates, g.ca.Issue(testca.Names(name)))
	}
	return config
}

// asApplication returns the flags of a client that lists all regions. The witness precedes the member that can take over.
func (g *securedGroup) asApplication() string {
	return fmt.Sprintf(" --ca %s --token-file %s --server dc1=%s,dc3=%s,dc2=%s",
		g.path("ca.pem"), g.path("app.token"), g.listener(0, "grpc"), g.listener(2, "grpc"), g.listener(1, "grpc"))
}

func (g *securedGroup) try(input, line string) (out string, _ error) {
	var stdout, stderr lockedBuffer
	if code := testcli.Run(g.Context(), strings.Fields(line), strings.NewReader(input), &stdout, &stderr); code != 0 {
		return "", fmt.Errorf("%s: exit code %d: %s", line, code, stderr.String())
	}
	return stdout.String(), nil
}

func (g *securedGroup) eventually(what string, check func() error) {
	g.Helper()
	if err := wait.Poll(g.Context(), proofPatience, 100*time.Millisecond, check); err != nil {
		g.Fatalf("%s: %v", what, err)
	}
}

// succeeds repeats a command until it does, and returns its output.
func (g *securedGroup) succeeds(input, line string) (out string) {
	g.Helper()
	g.eventually("a command", func() (err error) {
		out, err = g.try(input, line)
		return err
	})
	return out
}

// operate is succeeds for the operator of one region.
func (g *securedGroup) operate(region int, input, line string) string {
	g.Helper()
	return g.succeeds(input, fmt.Sprintf("%s --server %s --ca %s --cert %s --key %s",
		line, g.listener(region, "grpc"), g.path("ca.pem"), g.path("ops.pem"), g.path("ops.key")))
}

func (g *securedGroup) awaitGroup() {
	g.Helper()
	for region := range g.regions {
		g.eventually("the group survives a loss", func() error {
			return containing(strings.Join(strings.Fields(g.operate(region, "", "federation status -o json")), ""), `"survives_loss":true`)
		})
	}
}

func (g *securedGroup) start(name, line string) {
	args := append([]string{"env", "HOME=" + g.group.Dir}, strings.Fields(line)...)
	g.programs[name] = importOK(g.group.Start(name, args...))
}

// send makes a request such as "GET /v1/kv/a" to a listener, and returns the status and the body.
func (g *securedGroup) send(address, token, request, body string) string {
	ctx, cancel := context.WithTimeout(g.Context(), 30*time.Second)
	defer cancel()
	method, path, _ := strings.Cut(request, " ")
	r := importOK(http.NewRequestWithContext(ctx, method, "https://"+address+path, strings.NewReader(body)))
	r.Header.Set("Authorization", "Bearer "+token)
	response, err := (&http.Transport{TLSClientConfig: g.tlsConfig(), DisableKeepAlives: true}).RoundTrip(r)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return fmt.Sprint(response.StatusCode, " ", string(text))
}

// administer repeats a request to the Vault or Consul API of dc1 until it succeeds, and returns a field of the response.
func (g *securedGroup) administer(listener, request, body string, field ...string) string {
	g.Helper()
	var response string
	g.eventually(request, func() error {
		response = g.send(g.listener(0, listener), strings.TrimSpace(g.read("admin.token")), request, body)
		return hasStatus(response, "20")
	})
	var value any
	_ = json.Unmarshal([]byte(response[4:]), &value) // some responses have no body
	for _, name := range field {
		value = value.(map[string]any)[name]
	}
	return fmt.Sprint(value)
}

// serve registers a service in dc2 whose HTTP and gRPC responses have its name in the header Service.
func (g *securedGroup) serve(service string) {
	l, rpc := importOK(net.Listen("tcp", "127.0.0.1:0")), grpc.NewServer()
	healthpb.RegisterHealthServer(rpc, health.NewServer())
	s := &http.Server{Protocols: &http.Protocols{}, ReadHeaderTimeout: time.Minute}
	s.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Service", service)
		if r.Method == http.MethodPost {
			rpc.ServeHTTP(w, r)
		}
	})
	s.Protocols.SetHTTP1(true)
	s.Protocols.SetUnencryptedHTTP2(true)
	go func() { _ = s.Serve(l) }()
	g.Cleanup(func() { _ = s.Close() })
	g.operate(1, "", fmt.Sprintf("service register %s --id one --address 127.0.0.1 --port %d", service, l.Addr().(*net.TCPAddr).Port))
}

func hasStatus(response, status string) error {
	return containing("status "+response, "status "+status)
}

func containing(got, want string) error {
	if !strings.Contains(got, want) {
		return fmt.Errorf("got %q, want %q", got, want)
	}
	return nil
}
