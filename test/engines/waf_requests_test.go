package engines

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/auth"
	"supercluster/registry"
	"supercluster/registry/policy"
	"supercluster/test/testutil/testio"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
	"supercluster/waf"
	"supercluster/waf/rules"
)

// firewalled gives a policy a route /NAME to the service web.
func (r *registryOf) firewalled(t *testing.T, name string, m *pb.Waf) {
	t.Helper()
	r.Routing(t, name, &pb.Route{Prefix: "/" + name, Service: "web"})
	m.Name, m.Target, m.Timeout = name, &pb.Target{Kind: pb.TargetKind_TARGET_KIND_ROUTE, Name: name}, patiently
	r.Policy(t, &pb.Resource{Value: &pb.Resource_Waf{Waf: m}})
}

// bulkyRules returns rules that nearly fill a policy. Each finds the word.
func bulkyRules(word string) (all []*pb.WafRule) {
	for n := range uint32(15) {
		all = append(all, &pb.WafRule{Id: n + 1, Pattern: word + "|" + strings.Repeat("z", 480)})
	}
	return all
}

// overHTTP2 returns the same proxy with a client that speaks HTTP/2.
func (e *envoy) overHTTP2(t *testing.T) *envoy {
	var protocols http.Protocols
	protocols.SetUnencryptedHTTP2(true)
	client := &http.Client{Transport: &http.Transport{Protocols: &protocols}}
	t.Cleanup(client.CloseIdleConnections)
	return &envoy{t: t, listen: e.listen, client: client}
}

func TestEnvoy_FirewallSeesRequestsAsTheService(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	r.Register(t, "web", runWhoami(t))
	r.Routing(t, "plain", &pb.Route{Service: "web"})
	f := r.firewall(t, waf.Config{Files: map[string]*rules.Set{"net": {Before: []rules.Directive{
		{Text: `SecRule REMOTE_ADDR "@ipMatch 192.0.2.0/24,2001:db8::/32" "id:100,phase:1,deny,status:403"`},
	}}}})
	r.authenticator(t, auth.Config{}, testxds.ConsumerOf("default", "alice", ""))
	r.GuardRoutes(t, map[string]*pb.Access{"both": {ApiKey: &pb.ApiKey{}}})
	for name, m := range map[string]*pb.Waf{
		"net": {RuleSets: []string{"net"}}, "large": {MaxBody: 1 << 20}, "both": {MaxBody: 1 << 20}, "detects": {MaxBody: 1 << 20, Mode: pb.WafMode_WAF_MODE_DETECT},
		"own": {Rules: []*pb.WafRule{{Id: 1, Pattern: "forbidden", In: "body"}, {Id: 2, Pattern: "banned", In: "arg:q"}}, Exceptions: []*pb.WafException{{Rule: 920420}}},
	} {
		r.firewalled(t, name, m)
	}
	alone, err := waf.New(waf.Config{})
	check(err)
	port, _ := runAuthorization(t, alone)
	r.Register(t, "undefined", port, func(in *pb.Instance) { in.Metadata = map[string]string{registry.CalloutMetadata: "waf"} })
	r.firewalled(t, "undefined", &pb.Waf{Service: "undefined"})
	r.Register(t, "bulky", runWhoami(t))
	r.firewalled(t, "bulky", &pb.Waf{Rules: bulkyRules("pink")})
	r.Routing(t, "bulky", &pb.Route{Prefix: "/bulky", Service: "bulky"})
	r.Policy(t, &pb.Resource{Value: &pb.Resource_Waf{Waf: &pb.Waf{
		Name: "service", Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_SERVICE, Name: "bulky"}, Rules: bulkyRules("green"),
	}}})
	s := start(t, r)
	o := envoyOptions(t, s.address)
	o.TrustedHops = 1
	e := runEnvoyWith(t, o)
	e.client.Timeout = patiently.AsDuration()
	wait.For(t, patience, "the first response", func() bool { code, _ := e.get("shop.example", "/"); return code == 200 })
	requireNoNacks(t, s)

	e.wants("the client behind a load balancer", "403", "/net", "x-forwarded-for: 192.0.2.7")
	if got := f.last().Client; got != "192.0.2.7" {
		t.Errorf("the event has the client %s", got)
	}
	e.wants("a firewall that could not define its service", "200", "/undefined")
	e.wants("over IPv6", "403", "/net", "x-forwarded-for: 2001:db8::7")
	e.wants("an address that the client wrote itself", "200", "/net", "x-forwarded-for: 192.0.2.7, 198.51.100.1")
	e.wants("a client that names the metadata", "403", "/net", "x-forwarded-for: 192.0.2.7", rules.ClientMetadata+": 198.51.100.1")
	for query, want := range map[string]string{"pink": "403", "green": "403", "red": "200"} {
		e.wants("policies that exceed one metadata value", want, "/bulky?q="+query)
	}
	const bytes = "application/octet-stream"
	for version, proxy := range map[string]*envoy{"HTTP/1.1": e, "HTTP/2": e.overHTTP2(t)} {
		for _, tt := range []struct {
			path, kind, body string
			want             int
		}{
			{"/own", "application/json", `{"a":"forbidden"}`, 403},
			{"/own", "application/json", `{"q":"banned"}`, 403},
			{"/own", "image/png", strings.Repeat("\x89PNG\r\n\x00&'--", 200), 200},
			{"/large", "application/scim+json", `{"profile":"a"}`, 200},
			{"/large", bytes, strings.Repeat("\x00", 400_000), 200},
			{"/both", bytes, strings.Repeat("\x00", 1<<20), 200},
			{"/large", bytes, strings.Repeat("\x00", 1<<20+1), 413},
			{"/detects", bytes, strings.Repeat("\x00", 3<<20), 200},
		} {
			res, _ := proxy.exchange("PUT", tt.path, tt.body, "content-type: "+tt.kind, "x-api-key: alice-key")
			if res.StatusCode != tt.want || tt.want == 200 && res.Header.Get("received") != fmt.Sprint(len(tt.body)) {
				t.Errorf("%s, %d bytes of %s to %s: %d, want %d", version, len(tt.body), tt.kind, tt.path, res.StatusCode, tt.want)
			}
		}
	}
}

// runCrashing listens like an instance that crashes whenever it has read a call.
func runCrashing(t *testing.T, calls *atomic.Int64) int {
	var protocols http.Protocols
	protocols.SetUnencryptedHTTP2(true)
	return testxds.ServeOn(t, &http.Server{Protocols: &protocols, Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		calls.Add(1)
		panic(http.ErrAbortHandler)
	})})
}

// The loss of an instance of the firewall or the authenticator fails no request, also before its
// health check notices. Envoy does not retry calls of more than 64 KiB.
func TestEnvoy_SurvivesTheLossOfACallout(t *testing.T) {
	envoyBinary(t)
	closed := testio.Listen(t)
	var calls atomic.Int64
	for name, port := range map[string]int{"gone": closed.Addr().(*net.TCPAddr).Port, "crashing": runCrashing(t, &calls)} {
		t.Run(name, func(t *testing.T) {
			r := newRegistry(t)
			r.firewall(t, waf.Config{})
			r.authenticator(t, auth.Config{}, testxds.ConsumerOf("default", "alice", ""))
			r.Register(t, "waf", port)
			r.Register(t, policy.AuthService, port)
			r.firewalled(t, "both", &pb.Waf{})
			e := guardedEnvoy(t, r, map[string]*pb.Access{"both": {ApiKey: &pb.ApiKey{}}})
			_ = closed.Close()
			var load sync.WaitGroup
			for _, size := range []int{1, 1, 1, 1, 1, 1, 1, 50_000} {
				load.Go(func() {
					for range 15 {
						if res, _ := e.exchange("PUT", "/both", strings.Repeat("\x00", size), "content-type: application/octet-stream", "x-api-key: alice-key"); res.StatusCode != 200 {
							t.Errorf("%d bytes: %d", size, res.StatusCode)
						}
					}
				})
			}
			load.Wait()
		})
	}
	if calls.Load() == 0 {
		t.Error("the crashing instance got no call")
	}
}
