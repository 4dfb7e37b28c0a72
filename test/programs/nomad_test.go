package programs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"

	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testpg"
)

// TestThirdParty_Nomad has a region of its own, because Nomad's default settings select the default tenant.
func TestThirdParty_Nomad(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: only in the full form")
	}
	testPrograms(t,
		program{name: "DefaultTenant", tenant: defaultTenant, rules: discoveryRules, test: withConsul(testNomad)},
		program{name: "OtherTenant", tenant: "jobs", rules: discoveryRules, test: withConsul(testNomad)})
}

// nomadConfig keeps Nomad on loopback: it does not look for updates, cloud metadata or other drivers.
const nomadConfig = `
data_dir             = "%[1]s/nomad-data"
log_level            = "info"
disable_update_check = true
bind_addr            = "127.0.0.1"
ports {
  http = %[2]d
  rpc  = %[3]d
  serf = %[4]d
}
client {
  network_interface        = "lo"
  preferred_address_family = "ipv4"
  cpu_total_compute        = 1000
  options = {
    "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean"
    "driver.allowlist"     = "raw_exec"
  }
}
consul {
  address = %[5]q
  token   = %[6]q
  service_identity {
    aud = ["consul.io"]
    ttl = "1h"
  }
  task_identity {
    aud = ["consul.io"]
    ttl = "1h"
  }
}
vault {
  enabled   = true
  address   = "https://%[7]s"
  ca_file   = "%[1]s/ca.pem"
  namespace = %[8]q
  default_identity {
    aud = ["vault.io"]
    ttl = "1h"
  }
}
`

// nomad is a Nomad server and client in one process, next to a local agent.
type nomad struct {
	*consulSession
	// The addresses of Nomad, of the local agent, and of a load balancer for the Vault API.
	api, agent, vault string
	// namespace is the Vault namespace, which is empty for the default tenant.
	namespace string
	// admin is a region-wide token, which may configure a key set on loopback.
	admin   string
	process *procs.Process
}

// nomadTask is what a task has found in its environment.
type nomadTask struct{ password, greeting, vaultToken, consulToken string }

func testNomad(s *consulSession) {
	n := startNomad(s)
	for _, api := range []string{"vault", "consul"} {
		n.cli("setup", api, "-y", "-jwks-url", n.keySet())
	}
	n.runJob("billing")
	billing := n.awaitTask("billing", "hello")
	// Nomad does not revoke Vault tokens. It stops renewing them, so they end after their period, which is 30 minutes by default.
	n.awaitVault(n.admin, "POST auth/jwt-nomad/role/nomad-workloads", `{"role_type": "jwt", "token_period": "20s"}`, http.StatusNoContent)
	n.runJob("shop")
	shop := n.awaitTask("shop", "hello")

	s.Must(n.expectVault(s.ctx(), billing.vaultToken, "GET secret/data/default/shop/db", "", http.StatusForbidden))
	s.Must(n.expectVault(s.ctx(), billing.vaultToken, "POST secret/data/default/billing/db", `{"data": {"password": "mine"}}`,
		http.StatusForbidden))
	n.awaitConsul(shop.consulToken, "GET kv/shop/greeting", http.StatusOK)
	n.awaitConsul(shop.consulToken, "PUT kv/shop/greeting", http.StatusForbidden)
	n.awaitLogins(4) // each job has one for its service and one for its task

	for outage := range outageCount() {
		s.loseLeader()
		greeting := fmt.Sprint("outage-", outage)
		s.setKey("shop/greeting", greeting)
		shop = n.awaitTask("shop", greeting)
		n.awaitPassing("shop")
	}
	if n.awaitTask("billing", "hello") != billing {
		s.Error("a task has lost its tokens in an outage")
	}

	for _, job := range []string{"billing", "shop"} {
		n.cli("job", "stop", "-detach", job)
		s.awaitNoInstances(job)
	}
	n.awaitLogins(0)
	n.awaitConsul(shop.consulToken, "GET kv/shop/greeting", http.StatusForbidden)
	n.awaitVault(shop.vaultToken, "GET auth/token/lookup-self", "", http.StatusForbidden)
}

const administrator = `kind: binding
tenant: "*"
name: %[1]s
roles: [admin]
subjects: [{token: %[1]s}]
`

func startNomad(s *consulSession) *nomad {
	addresses := freeAddresses(s.T, 4)
	n := &nomad{consulSession: s, api: addresses[0], agent: addresses[3], vault: balancer(s.session, s.region.vault)}
	if s.tenant != defaultTenant {
		n.namespace = s.tenant + "/default"
	}
	name := s.tenant + "-admin"
	n.admin = strings.TrimSpace(s.run(s.region.command(s.ctx(), s.region.group.Dir, "token", "create", name, "--region-wide")))
	bind := s.region.command(s.ctx(), s.region.group.Dir, "apply", "-f", "-")
	bind.Stdin = strings.NewReader(fmt.Sprintf(administrator, name))
	s.run(bind)

	var token struct{ SecretID string }
	text, err := s.call(s.ctx(), http.MethodPut, "acl/token",
		`{"NodeIdentities": [{"NodeName": "worker", "Datacenter": "dc1"}], "TemplatedPolicies": [{"TemplateName": "builtin/nomad-client"}]}`)
	s.Must(err)
	s.Must(json.Unmarshal([]byte(text), &token))
	s.Write("agent.token", token.SecretID)
	agent := s.start("agent", s.region.binary, "agent", "--consul", "--node", "worker", "--advertise", "127.0.0.1", "--http", n.agent, "--dns", "off",
		"--server", strings.Join(s.region.native, ","), "--ca", "ca.pem", "--token-file", "agent.token", "--tenant", s.tenant)
	s.eventually("the local agent", func(ctx context.Context) error {
		return n.expectStatus(ctx, "GET http://"+n.agent+"/v1/agent/self", "", http.Header{"X-Consul-Token": {token.SecretID}}, http.StatusOK)
	}, agent)

	s.Write("nomad.hcl", fmt.Sprintf(nomadConfig, s.Group.Dir, portOf(addresses[0]), portOf(addresses[1]), portOf(addresses[2]),
		n.agent, token.SecretID, n.vault, n.namespace))
	n.launch()
	n.awaitPassing("nomad-client")
	// The key set is empty at first, and a server does not fetch it again for a few seconds.
	s.eventually("Nomad's signing key", func(ctx context.Context) error {
		_, keys, err := request(ctx, s.client, http.MethodGet, n.keySet(), "")
		return errors.Join(err, same(strings.Contains(keys, `"kid"`), true))
	}, n.process)
	return n
}

func (n *nomad) keySet() string { return "http://" + n.api + "/.well-known/jwks.json" }

func portOf(address string) uint16 { return netip.MustParseAddrPort(address).Port() }

// launch starts Nomad, as nobody if the test runs as root. As root, it would create cgroups and mounts on the host.
func (n *nomad) launch() {
	// The Docker driver lists containers even if it is not allowed, so it gets a socket that does not exist.
	args := n.isolated("DOCKER_HOST=unix://" + n.Path("no-docker.sock"))
	program := n.installed("nomad/bin/nomad")
	if os.Geteuid() == 0 {
		n.run(n.command("cp", program, "nomad")) // that user may be unable to enter the checkout
		program = n.Path("nomad")
		id := fmt.Sprint(testpg.Nobody)
		args = append(args, "setpriv", "--reuid", id, "--regid", id, "--clear-groups", "--pdeathsig", "TERM")
		for _, name := range []string{".", "ca.pem", "nomad.hcl", "nomad"} {
			n.Must(os.Chown(n.Path(name), testpg.Nobody, testpg.Nobody))
		}
	}
	n.process = n.start("nomad", append(args, program, "agent", "-dev", "-config", "nomad.hcl")...)
	n.Cleanup(n.process.Stop) // with -dev, this also stops the tasks
}

func (n *nomad) cli(args ...string) {
	n.Helper()
	n.run(n.command(slices.Concat(n.isolated(
		"NOMAD_ADDR=http://"+n.api, "CONSUL_HTTP_ADDR="+n.agent, "CONSUL_HTTP_TOKEN="+n.admin,
		"VAULT_ADDR=https://"+n.vault, "VAULT_CACERT=ca.pem", "VAULT_TOKEN="+n.admin, "VAULT_NAMESPACE="+n.namespace,
	), []string{n.installed("nomad/bin/nomad")}, args)...))
}

// runJob stores the secret and the key of a job, starts it, and waits until its service passes its check.
func (n *nomad) runJob(name string) {
	n.Helper()
	n.awaitVault(n.admin, "POST secret/data/default/"+name+"/db", `{"data": {"password": "password-of-`+name+`"}}`, http.StatusOK)
	n.setKey(name+"/greeting", "hello")
	job, err := os.ReadFile("testdata/nomad/job.hcl")
	n.Must(err)
	n.Write("job.hcl", strings.ReplaceAll(string(job), "NAME", name))
	port := portOf(startBackend(n.session, http.StatusOK).Listener.Addr().String())
	n.cli("job", "run", "-detach", "-var", "directory="+n.Group.Dir, "-var", fmt.Sprint("port=", port), "job.hcl")
	n.awaitPassing(name)
}

// awaitTask waits until the task of a job has started with its password, a greeting, and a token that can read the password.
func (n *nomad) awaitTask(job, greeting string) (task nomadTask) {
	n.Helper()
	n.eventually("the task of "+job, func(ctx context.Context) error {
		text, err := os.ReadFile(n.Path(job + ".seen"))
		if err != nil {
			return err
		}
		_, err = fmt.Sscan(string(text), &task.password, &task.greeting, &task.vaultToken, &task.consulToken)
		return errors.Join(err, same(task.password, "password-of-"+job), same(task.greeting, greeting),
			n.expectVault(ctx, task.vaultToken, "GET secret/data/default/"+job+"/db", "", http.StatusOK))
	}, n.process)
	return task
}

// awaitPassing waits until the catalog has one instance of a service, whose HTTP check passes.
func (n *nomad) awaitPassing(service string) {
	n.Helper()
	n.eventually("the check of "+service, func(ctx context.Context) error {
		var checks []struct{ Node, Type, Status string }
		text, err := n.call(ctx, http.MethodGet, "health/checks/"+service, "")
		if err != nil {
			return err
		}
		err = json.Unmarshal([]byte(text), &checks)
		return errors.Join(err, same(fmt.Sprint(checks), "[{worker http passing}]"))
	}, n.process)
}

// awaitLogins waits until a number of Consul tokens come from logins.
func (n *nomad) awaitLogins(count int) {
	n.Helper()
	n.eventually("the tokens of the logins", func(ctx context.Context) error {
		var tokens []struct{ AccessorID string }
		text, err := n.call(ctx, http.MethodGet, "acl/tokens?authmethod=nomad-workloads", "")
		if err != nil {
			return err
		}
		err = json.Unmarshal([]byte(text), &tokens)
		return errors.Join(err, same(len(tokens), count))
	}, n.process)
}

// awaitVault repeats a request, such as "GET secret/data/a", until it gets a status.
func (n *nomad) awaitVault(token, line, body string, status int) {
	n.Helper()
	n.eventually(line, func(ctx context.Context) error { return n.expectVault(ctx, token, line, body, status) }, n.process)
}

func (n *nomad) expectVault(ctx context.Context, token, line, body string, status int) error {
	header := http.Header{"X-Vault-Token": {token}, "X-Vault-Namespace": {n.namespace}}
	return n.expectStatus(ctx, strings.Replace(line, " ", " https://"+n.vault+"/v1/", 1), body, header, status)
}

// awaitConsul repeats a request to the local agent until it gets a status.
func (n *nomad) awaitConsul(token, line string, status int) {
	n.Helper()
	n.eventually(line, func(ctx context.Context) error {
		return n.expectStatus(ctx, strings.Replace(line, " ", " http://"+n.agent+"/v1/", 1), "", http.Header{"X-Consul-Token": {token}}, status)
	}, n.process)
}
