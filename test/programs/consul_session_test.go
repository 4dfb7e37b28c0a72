package programs

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"

	"supercluster/test/testutil/procs"
)

// The roles that docs/guides/consul-clients.md and the guide for Patroni recommend.
const (
	discoveryRules = `
  - {verbs: [discover], kinds: [service]}`
	consulReaderRules = discoveryRules + `
  - {verbs: [get, list], kinds: [kv]}`
	consulClientRules = discoveryRules + `
  - {verbs: [get, list, put, delete], kinds: [kv]}
  - {verbs: [create, get, heartbeat, delete], kinds: [lease]}
  - {verbs: [get, put, delete, heartbeat], kinds: [instance], names: ["shop/*"]}`
	consulPatroniRules = `
  - {verbs: [get, list, put, delete], kinds: [kv], names: ["service/shop/*"]}
  - {verbs: [create, get, heartbeat, delete], kinds: [lease]}
  - {verbs: [put, delete], kinds: [instance], names: ["shop/*"]}`
	consulCLIRules = `
  - {verbs: ["*"], kinds: ["*"]}`
)

// consulSession is the test of a program that uses the Consul API.
type consulSession struct {
	*session
	// address is a load balancer in front of the region, because a Consul client knows only one address.
	address string
	token   string
	client  *http.Client
}

func withConsul(test func(*consulSession)) func(*session) {
	return func(s *session) {
		token := s.run(s.region.command(s.ctx(), s.region.group.Dir, "token", "create", s.tenant, "-t", s.tenant))
		test(&consulSession{session: s, address: balancer(s, s.region.http), token: strings.TrimSpace(token), client: s.httpClient()})
	}
}

// balancer forwards connections to one node until that fails. It begins with the leader, so the first outage breaks all of them.
func balancer(s *session, addresses []string) string {
	node := s.region.leader.Load()
	return forward(s, func() (conn net.Conn, err error) {
		for range nodeCount {
			if conn, err = new(net.Dialer).DialContext(s.Context(), "tcp", addresses[node]); err == nil {
				break
			}
			node = (node + 1) % nodeCount
		}
		return conn, err
	})
}

// withEnvironment prefixes a command with the variables that select an address, the CA and the token.
func (s *consulSession) withEnvironment(address string, args ...string) []string {
	return append([]string{"env", "CONSUL_HTTP_ADDR=https://" + address, "CONSUL_CACERT=ca.pem", "CONSUL_HTTP_TOKEN=" + s.token}, args...)
}

// call sends a request for the tenant as the operator, so that the role of the program needs only the program's own permissions.
func (s *consulSession) call(ctx context.Context, method, path, body string) (string, error) {
	separator := "?"
	if strings.Contains(path, "?") {
		separator = "&"
	}
	status, text, err := request(ctx, s.client, method, "https://"+s.address+"/v1/"+path+separator+"partition="+s.tenant, body)
	if err == nil && status != http.StatusOK {
		err = fmt.Errorf("status %d: %s", status, text)
	}
	return text, err
}

// write repeats a request until it succeeds, also during an election.
func (s *consulSession) write(method, path, body string) {
	s.Helper()
	s.eventually(method+" "+path, func(ctx context.Context) error {
		_, err := s.call(ctx, method, path, body)
		return err
	})
}

func (s *consulSession) setKey(key, value string) {
	s.Helper()
	s.write(http.MethodPut, "kv/"+key, value)
}

func (s *consulSession) awaitKey(key, want string, processes ...*procs.Process) {
	s.Helper()
	s.eventually("the key "+key, func(ctx context.Context) error {
		value, err := s.call(ctx, http.MethodGet, "kv/"+key+"?raw", "")
		if err != nil {
			return err
		}
		return same(value, want)
	}, processes...)
}

// register adds a backend to a service, with an HTTP check that the region runs.
func (s *consulSession) register(service, id string, backend *httptest.Server, tags ...string) {
	s.Helper()
	address := netip.MustParseAddrPort(backend.Listener.Addr().String())
	body, err := json.Marshal(object{
		"Name": service, "ID": id, "Address": address.Addr(), "Port": address.Port(), "Tags": tags, "Meta": object{"team": "blue"},
		"Check": object{"HTTP": backend.URL, "Interval": "1s"},
	})
	s.Must(err)
	s.write(http.MethodPut, "agent/service/register", string(body))
}

func (s *consulSession) deregister(id string) {
	s.Helper()
	s.write(http.MethodPut, "agent/service/deregister/"+id, "")
}

func (s *consulSession) setMaintenance(id string, enable bool) {
	s.Helper()
	s.write(http.MethodPut, fmt.Sprintf("agent/service/maintenance/%s?enable=%t", id, enable), "")
}

// awaitOutput waits until a process has printed a text.
func (s *consulSession) awaitOutput(p *procs.Process, text string) {
	s.Helper()
	s.eventually(fmt.Sprintf("%s to print %q", p.Name, text), func(context.Context) error {
		return same(strings.Contains(p.Output(), text), true)
	}, p)
}

// awaitSuccess waits until a process exits with status 0.
func (s *consulSession) awaitSuccess(p *procs.Process) {
	s.Helper()
	select {
	case <-p.Ended():
		s.Must(same(p.Cmd.ProcessState.ExitCode(), 0))
	case <-s.ctx().Done():
		s.Fatalf("%s did not exit", p.Name)
	}
}
