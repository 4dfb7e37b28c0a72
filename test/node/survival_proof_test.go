//go:build full

package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	grpcxds "google.golang.org/grpc/xds"

	"supercluster/test/testutil/need"
	"supercluster/test/testutil/wait"
)

// sighting returns what a client has of the last write.
type sighting func(ctx context.Context) string

func TestThirdParty_ClientsSurviveTheirRegion(t *testing.T) {
	installed := os.Getenv("SUPERCLUSTER_THIRD_PARTY")
	if installed == "" {
		t.Skip("SKIP: requires consul-template; run tools/third-party.sh")
	}
	g := startSecuredGroup(t)
	g.operate(0, "", enableSurvival)
	g.awaitGroup()
	g.grantAccess()
	for _, service := range []string{"before", "during", "after"} {
		g.serve(service)
	}
	vault, xds := g.startBalancer()
	clients := map[string]sighting{
		"Vault Agent": g.startVaultAgent(vault), "consul-template": g.startConsulTemplate(filepath.Join(installed, "go/consul-template")),
		"the template agent": g.startTemplateAgent(), "the etcd client": g.holdLock(), "the gRPC client": g.dialThroughXDS(xds),
		"Envoy":              g.startProxy("envoy", "--envoy "+need.Program(t, "tools/install.sh --all", envoyBinary(), "envoy")),
		"the built-in proxy": g.startProxy("builtin", ""),
	}
	g.allSee(clients, "before", time.Now())

	revoked := g.revokeTokens()
	importOK(0, g.regions[0].Servers[0].Kill())
	g.allSee(clients, "during", time.Now())
	revoked(1)

	wipeDevRegion(t, g.regions[0].Folders[0])
	began := time.Now()
	importOK(0, g.regions[0].Restart(0))
	g.awaitGroup()
	t.Logf("dc1 votes again after %v", time.Since(began).Round(100*time.Millisecond))
	g.eventually("dc1 has the secret", func() error {
		return containing(g.send(g.listener(0, "vault"), g.read("vault.token"), "GET /v1/secret/data/db", ""), "during")
	})
	revoked(0)
	g.allSee(clients, "after", time.Now())
}

// allSee writes a value as an application would, and waits until each client has it.
func (g *securedGroup) allSee(clients map[string]sighting, value string, since time.Time) {
	g.Helper()
	var all sync.WaitGroup
	await := func(what string, check func() error) {
		all.Go(func() {
			if err := wait.Poll(g.Context(), proofPatience, 100*time.Millisecond, check); err != nil {
				g.Errorf("%s the outage: %s: %v", value, what, err)
			} else {
				g.Logf("%s the outage: %s after %v", value, what, time.Since(since).Round(100*time.Millisecond))
			}
		})
	}
	for _, line := range []string{"secret put db password=", "kv put app/phase ", "route put shop --host shop.example --prefix / --service "} {
		await("`"+line+value+"` succeeds", func() error {
			_, err := g.try("", line+value+g.asApplication())
			return err
		})
	}
	for name, sees := range clients {
		await(name+" has the write", func() error {
			ctx, cancel := context.WithTimeout(g.Context(), 2*time.Second)
			defer cancel()
			return containing(sees(ctx), value)
		})
	}
	all.Wait()
	if g.Failed() {
		g.FailNow()
	}
}

const proofAccess = `
{kind: role, name: app, regions: [dc2, dc3], rules: [{verbs: ["*"], kinds: [secret, kv, lease, route, service, instance]}]}
---
{kind: binding, name: app, regions: [dc2, dc3], roles: [app, proxy], subjects: [{token: app}, {token: leaked}]}
---
{kind: binding, name: admin, regions: [dc2, dc3], roles: [admin], subjects: [{token: admin}]}
`

func (g *securedGroup) grantAccess() {
	for _, name := range []string{"app", "admin", "leaked"} {
		g.write(name+".token", g.operate(0, "", "token create "+name+" --regions dc2,dc3"))
	}
	g.operate(0, proofAccess, "apply -f -")
	for region := range g.regions {
		if region > 0 { // the default ceiling lacks reveal
			g.operate(region, "", "tenant link default --region dc1 --as default --accept-access --ceiling-verbs *")
		}
		g.operate(region, "{kind: binding, name: caller, roles: [proxy], subjects: [{certificate: caller}]}", "apply -f -")
	}
}

// startBalancer starts HAProxy as the guide configures it, and returns its addresses for the Vault API and for gRPC.
func (g *securedGroup) startBalancer() (vault, xds string) {
	vault, xds = g.address(), g.address()
	config := fmt.Sprintf(`global
  maxconn 100
defaults
  mode tcp
  timeout connect 2s
  timeout client 10m
  timeout server 10m
  default-server check inter 1s fall 2 on-marked-down shutdown-sessions
listen vault
  bind %s
  option httpchk
  http-check send meth GET uri /v1/sys/health hdr Host localhost
  server dc1 %s check-ssl ca-file %[4]s
  server dc2 %[3]s check-ssl ca-file %[4]s backup
listen xds
  bind %s
  server dc1 %s
  server dc2 %s backup
`, vault, g.listener(0, "vault"), g.listener(1, "vault"), g.path("ca.pem"), xds, g.listener(0, "grpc"), g.listener(1, "grpc"))
	g.start("haproxy", need.Program(g, "tools/install.sh --all", "haproxy", "/usr/sbin/haproxy")+" -db -f "+g.write("haproxy.cfg", config))
	return vault, xds
}

func (g *securedGroup) startVaultAgent(address string) sighting {
	g.administer("vault", "PUT /v1/sys/policies/acl/web", jsonOf("policy", vaultRule("secret/data/db", "read")))
	g.administer("vault", "POST /v1/sys/auth/approle", `{"type":"approle"}`)
	g.administer("vault", "POST /v1/auth/approle/role/web", `{"role_id":"web","token_policies":"web"}`)
	secretID := g.administer("vault", "POST /v1/auth/approle/role/web/secret-id", "", "data", "secret_id")
	config := fmt.Sprintf(`vault {
  address = "https://%s"
  ca_cert = %q
}
auto_auth {
  method "approle" { config = { role_id_file_path = %q, secret_id_file_path = %q } }
  sink "file" { config = { path = %q } }
}
template_config { static_secret_render_interval = "2s" }
template {
  contents = "{{ with secret \"secret/data/db\" }}{{ .Data.data.password }}{{ end }}"
  destination = %q
}`, address, g.path("ca.pem"), g.write("role-id", "web"), g.write("secret-id", secretID), g.path("vault.token"), g.path("vault.out"))
	g.operate(0, "", "secret put db password=initial")
	program := need.Program(g, "tools/install.sh --all", "vault-agent", "../../.tools/bin/vault-agent")
	g.start("vault-agent", program+" agent -config="+g.write("vault.hcl", config))
	return func(context.Context) string { return g.read("vault.out") }
}

// consulToken returns the accessor and the secret of a new token that may read the application's keys.
func (g *securedGroup) consulToken(name string) (accessor, secret string) {
	accessor = fmt.Sprintf("%08x-0000-4000-8000-000000000000", len(name))
	g.administer("http", "PUT /v1/acl/policy", jsonOf("Name", name, "Rules", `key_prefix "app/" { policy = "read" }`))
	token := fmt.Sprintf(`{"AccessorID":%q,"Policies":[{"Name":%q}]}`, accessor, name)
	return accessor, g.administer("http", "PUT /v1/acl/token", token, "SecretID")
}

func (g *securedGroup) startConsulTemplate(program string) sighting {
	_, token := g.consulToken("template")
	agent := g.address()
	g.start("consul-agent", g.binary+" agent --node host --dns off --http "+agent+g.asApplication())
	g.start("consul-template", fmt.Sprintf("CONSUL_HTTP_ADDR=%s CONSUL_HTTP_TOKEN=%s %s -template=%s:%s",
		agent, token, program, g.write("consul.tmpl", `{{ key "app/phase" }}`), g.path("consul.out")))
	return func(context.Context) string { return g.read("consul.out") }
}

func (g *securedGroup) startTemplateAgent() sighting {
	template := g.write("agent.tmpl", `{{ secret "db" "password" }}`)
	g.start("template-agent", g.binary+" agent --template "+template+":"+g.path("agent.out")+g.asApplication())
	return func(context.Context) string { return g.read("agent.out") }
}

// holdLock acquires a lock as an etcd user. The client reads only for as long as it has that lock.
func (g *securedGroup) holdLock() sighting {
	ctx := within(g.T, proofPatience)
	dial := func(config clientv3.Config) *clientv3.Client {
		config.Logger, config.DialTimeout = zap.NewNop(), proofPatience
		config.Endpoints = []string{g.listener(0, "etcd"), g.listener(1, "etcd")}
		c := importOK(clientv3.New(config))
		g.Cleanup(func() { _ = c.Close() })
		return c
	}
	admin := dial(clientv3.Config{TLS: g.tlsConfig("ops")})
	importOK(admin.RoleAdd(ctx, "app"))
	importOK(admin.RoleGrantPermission(ctx, "app", "app/", "app0", clientv3.PermissionType(clientv3.PermReadWrite)))
	for _, name := range []string{"root", "app"} {
		importOK(admin.UserAdd(ctx, name, "password of "+name))
		importOK(admin.UserGrantRole(ctx, name, name))
	}
	importOK(admin.AuthEnable(ctx))
	holder := dial(clientv3.Config{TLS: g.tlsConfig(), Username: "app", Password: "password of app"})
	lock := concurrency.NewMutex(importOK(concurrency.NewSession(holder, concurrency.WithTTL(15))), "app/lock")
	importOK(0, lock.Lock(ctx))
	return func(ctx context.Context) string {
		fenced, err := holder.Txn(ctx).If(lock.IsOwner()).Then(clientv3.OpPut("app/holder", "here"), clientv3.OpGet("app/phase")).Commit()
		if err != nil || !fenced.Succeeded {
			return cmp.Or(err, errors.New("the lock is lost")).Error()
		}
		return fenced.Responses[1].String()
	}
}

func (g *securedGroup) dialThroughXDS(address string) sighting {
	bootstrap := g.succeeds("", fmt.Sprintf("proxy bootstrap caller --grpc --connect %s --proxy-cert %s --proxy-key %s%s",
		address, g.path("caller.pem"), g.path("caller.key"), g.asApplication()))
	resolver := importOK(grpcxds.NewXDSResolverWithConfigForTesting([]byte(bootstrap)))
	plain := grpc.WithTransportCredentials(insecure.NewCredentials())
	conn := importOK(grpc.NewClient("xds:///shop.example", plain, grpc.WithResolvers(resolver)))
	g.Cleanup(func() { _ = conn.Close() })
	return func(ctx context.Context) string {
		var header metadata.MD
		if _, err := healthpb.NewHealthClient(conn).Check(ctx, &healthpb.HealthCheckRequest{}, grpc.Header(&header)); err != nil {
			return strings.ToUpper(err.Error()) // it can name the expected service
		}
		return fmt.Sprint(header.Get("service"))
	}
}

func (g *securedGroup) startProxy(engine, flags string) sighting {
	address := g.address()
	g.start(engine, fmt.Sprintf("%s proxy run %s --engine %[2]s --listen %s %s%s", g.binary, engine, address, flags, g.asApplication()))
	return func(ctx context.Context) string {
		request := importOK(http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address, nil))
		request.Host, request.Close = "shop.example", true
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return "no response"
		}
		defer response.Body.Close()
		return response.Status + " " + response.Header.Get("Service")
	}
}

// revokeTokens creates a token of each API, uses it in dc2, and revokes it in dc1. check fails unless a region rejects them all.
func (g *securedGroup) revokeTokens() (check func(region int)) {
	accessor, consul := g.consulToken("leaked")
	vault := g.administer("vault", "POST /v1/auth/token/create-orphan", `{"policies":["web"]}`, "auth", "client_token")
	uses := []struct{ listener, token, request, rejection string }{
		{"vault", vault, "GET /v1/secret/data/db", "403"},
		{"http", consul, "GET /v1/kv/app/phase", "403"},
		{"http", strings.TrimSpace(g.read("leaked.token")), "GET /api/v1/secrets/db", "401"},
	}
	for _, u := range uses {
		g.eventually(u.request, func() error { return hasStatus(g.send(g.listener(1, u.listener), u.token, u.request, ""), "200") })
	}
	g.administer("vault", "POST /v1/auth/token/revoke", jsonOf("token", vault))
	g.administer("http", "DELETE /v1/acl/token/"+accessor, "")
	g.operate(0, "", "token revoke leaked")
	return func(region int) {
		for _, u := range uses {
			g.eventually(u.request+" with a revoked token", func() error {
				got := g.send(g.listener(region, u.listener), u.token, u.request, "")
				if strings.HasPrefix(got, "200") {
					g.Errorf("dc%d accepts the revoked token for %s", region+1, u.request)
				}
				return hasStatus(got, u.rejection)
			})
		}
	}
}
