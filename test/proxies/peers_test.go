//go:build full

package proxies

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"text/template"

	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testca"
)

// acceptedDifferences has the reasons why the built-in proxy differs from both NGINX and HAProxy, by the name of an
// exchange and the key of the observation.
var acceptedDifferences = map[[2]string]string{
	{"headers named in Connection", "sent X-Hop"}: hopByHop,
	{"headers named in Connection", "got X-Hop"}:  hopByHop,
}

const hopByHop = "RFC 9110, 7.6.1 requires a proxy to remove the headers that Connection names"

// The configurations stream both bodies and reuse connections, as the built-in proxy does. NGINX 1.22 reaches an HTTP/2
// backend only with grpc_pass, which also carries other requests.
const (
	peerNginx = `load_module ` + streamModule + `;
events { worker_connections 8192; }
http {
  server_names_hash_max_size 8192; server_names_hash_bucket_size 128;
  large_client_header_buffers 4 64k; client_max_body_size 0; keepalive_requests 100000; http2_max_concurrent_streams 1000;
  ssl_certificate @DIR@/tls.pem; ssl_certificate_key @DIR@/tls.key;
  map $http_upgrade $upgrading { default ""; websocket upgrade; }
  proxy_http_version 1.1; proxy_buffering off; proxy_request_buffering off;
  proxy_set_header Host $host; proxy_set_header Upgrade $http_upgrade; proxy_set_header Connection $upgrading;
  server { listen 127.0.0.1:{{.Plain}}; listen 127.0.0.1:{{.TLS}} ssl http2; return 404; }
{{- range .HTTP}}
  upstream {{.Name}} { server 127.0.0.1:{{.Backend}}; keepalive 8; }
  server {
    listen 127.0.0.1:{{$.Plain}}; listen 127.0.0.1:{{$.TLS}}; server_name {{.Name}}.test;
    {{if .MaxBody}}client_max_body_size {{.MaxBody}};{{end}} {{if .Timeout}}proxy_read_timeout 2s;{{end}}
    location / { {{if eq .Protocol "http"}}proxy_pass http://{{else}}grpc_pass {{end}}{{.Name}}; }
  }
{{- end}}
}
stream {
  proxy_half_close on;
  {{range .TCP}}server { listen 127.0.0.1:{{.Port}}; proxy_pass 127.0.0.1:{{.Backend}}; }{{end}}
}
`
	peerHAProxy = `global
  maxconn 2000
  tune.bufsize 131072
  tune.h2.max-concurrent-streams 1000
defaults
  mode http
  timeout connect 10s
  timeout client 1m
  timeout server 1m
frontend all
  bind 127.0.0.1:{{.Plain}}
  bind 127.0.0.1:{{.TLS}} ssl crt @DIR@/both.pem alpn h2
  use_backend %[req.hdr(host),field(1,.)]
{{- range .HTTP}}
backend {{.Name}}
  option abortonclose
  {{if .MaxBody}}http-request deny deny_status 413 if { req.hdr_val(content-length) gt {{.MaxBody}} }{{end}}
  {{if .Timeout}}timeout server 2s{{end}}
  server one 127.0.0.1:{{.Backend}} {{if ne .Protocol "http"}}proto h2{{end}}
{{- end}}
{{- range .TCP}}
listen {{.Name}}
  mode tcp
  bind 127.0.0.1:{{.Port}}
  server one 127.0.0.1:{{.Backend}}
{{- end}}
`
	peerBuiltin = `kind: gateway
name: edge
listeners:
- {name: plain, address: 127.0.0.1, port: {{.Plain}}}
- {name: tls, address: 127.0.0.1, port: {{.TLS}}, protocol: https, certificates: [{certificate: "@DIR@/tls.pem", key: "@DIR@/tls.key"}]}
{{- range .TCP}}
- {name: {{.Name}}, address: 127.0.0.1, port: {{.Port}}, protocol: tcp, forward: [{service: {{.Name}}}]}
{{- end}}
{{- range .All}}
---
{kind: service, name: {{.Name}}, protocol: {{.Protocol}}}
---
{kind: instance, service: {{.Name}}, address: 127.0.0.1, port: {{.Backend}}}
{{- end}}
{{- range .HTTP}}
---
{kind: route, name: {{.Name}}, hosts: [{{.Name}}.test], service: {{.Name}}{{if .Timeout}}, timeouts: {total: 2s, try: 1s}{{end}}}
{{- if .Breaker}}
---
{kind: resilience, name: {{.Name}}, target: {kind: service, name: {{.Name}}}, breaker: {failures: 5, recovery: 1m}}
{{- end}}
{{- if .MaxBody}}
---
{kind: transform, name: {{.Name}}, target: {kind: route, name: {{.Name}}}, max_body_size: {{.MaxBody}}}
{{- end}}
{{- end}}
`
)

// protocol is what one side of a proxy speaks, as in the field of a service.
type protocol string

const (
	overHTTP1 protocol = "http"
	overHTTP2 protocol = "http2"
	overGRPC  protocol = "grpc"
	overTCP   protocol = "tcp"
)

// way leads from a client through a proxy to a backend. A far side has a round trip of 200 ms.
type way struct {
	front, back           protocol
	farClient, farBackend bool
}

func (p way) String() string {
	far := map[bool]string{true: "far-"}
	return fmt.Sprintf("%s%s-to-%s%s", far[p.farClient], p.front, far[p.farBackend], p.back)
}

// settings are those of one route. Breaker has no equivalent in the other proxies.
type settings struct {
	MaxBody          int
	Timeout, Breaker bool
}

// exchange is the traffic between some clients and one backend. It has its own route and backend in each proxy.
type exchange struct {
	name string
	way
	settings
	script
	// right is what the peers would observe if nothing were lost. The built-in proxy may always do that where NGINX
	// or HAProxy does not, and it must if exact is set.
	right observation
	exact bool
}

// over repeats an exchange for several paths.
func (e exchange) over(paths ...way) (all []exchange) {
	for _, e.way = range paths {
		all = append(all, e)
	}
	return all
}

// peerRoute and peerConfig are the input of the templates.
type peerRoute struct {
	settings
	Name, Port, Backend string
	Protocol            protocol
}

type peerConfig struct {
	Plain, TLS     string
	All, HTTP, TCP []peerRoute
}

// startPeer starts nginx, haproxy or builtin, and returns a stage for each exchange.
func startPeer(t *testing.T, program, config string, exchanges []exchange) (stages []*stage) {
	p := &pair{Shell: newShell(t, procs.GroupFor(t)), old: &side{values: map[string]string{}}}
	ca, c := testca.New(), peerConfig{Plain: p.FreePort(), TLS: p.FreePort()}
	for n, e := range exchanges {
		route := peerRoute{settings: e.settings, Name: fmt.Sprint("case-", n), Protocol: e.back, Port: c.TLS}
		s := newStage(t, e, route.Name+".test", ca.Pool())
		route.Backend = s.startBackend()
		routes := &c.HTTP
		switch e.front {
		case overHTTP1:
			route.Port = c.Plain
		case overTCP:
			route.Port, routes = p.FreePort(), &c.TCP
		default:
		}
		s.connectTo(route.Port)
		*routes, c.All, stages = append(*routes, route), append(c.All, route), append(stages, s)
	}
	var text strings.Builder
	must(t, template.Must(template.New(program).Parse(config)).Execute(&text, c))
	p.old.write(t, p.Group.Dir, scenario{config: text.String()}, ca.Issue(testca.Names("*.test", "127.0.0.1")))
	ready := func(ctx context.Context) bool { return accepts(ctx, c.Plain) }
	if program == string(builtin) {
		binary := need.Program(t, "make build", cmp.Or(os.Getenv("SUPERCLUSTER_BINARY"), "../../bin/supercluster"))
		file := p.Path("lb.yaml")
		must(t, os.Rename(p.old.path(configName), file))
		p.old.process = p.Start(program, binary, "proxy", "run", "peers-"+c.Plain, "--gateway", "edge", "-f", file)
		ready = func(context.Context) bool { return strings.Contains(p.old.process.Output(), " is ready: ") }
	} else {
		p.startOld(program, need.Program(t, "tools/install.sh --all", program, "/usr/sbin/"+program))
	}
	p.await(p.old, program, ready)
	t.Cleanup(func() {
		if out := p.old.process.Output(); p.old.process.Exited() || strings.Contains(out, "DATA RACE") || strings.Contains(out, "panic") {
			t.Errorf("%s crashed or reported a race:\n%s", program, out)
		}
	})
	return stages
}

// comparePeers plays each exchange through the three proxies. Most of them wait, so many run at once.
func comparePeers(t *testing.T, exchanges []exchange) {
	if testing.Short() {
		t.Skip("SKIP: it starts several programs: run it without -short")
	}
	nginx, haproxy := startPeer(t, "nginx", peerNginx, exchanges), startPeer(t, "haproxy", peerHAProxy, exchanges)
	ours := startPeer(t, string(builtin), peerBuiltin, exchanges)
	var all sync.WaitGroup
	slots := make(chan struct{}, 16)
	for n, e := range exchanges {
		slots <- struct{}{}
		all.Go(func() {
			defer func() { <-slots }()
			t.Run(e.name+"/"+e.way.String(), func(t *testing.T) {
				var seen [3]observation
				var plays sync.WaitGroup
				for i, s := range []*stage{nginx[n], haproxy[n], ours[n]} {
					plays.Go(func() { seen[i] = s.play() })
				}
				plays.Wait()
				t.Logf("%s\nNGINX    %v\nHAProxy  %v\nbuilt-in %v", e.about, seen[0], seen[1], seen[2])
				for _, problem := range e.judge(seen[0], seen[1], seen[2]) {
					t.Error(problem)
				}
			})
		})
	}
	all.Wait()
}

// judge requires each observation to be that of NGINX or of HAProxy, and so that of both where they agree.
func (e exchange) judge(nginx, haproxy, ours observation) (problems []string) {
	keys, bothServe := observation{}, true
	for _, o := range []observation{e.right, nginx, haproxy, ours} {
		maps.Copy(keys, o)
	}
	for _, key := range []string{"response", "upload", "backend"} {
		bothServe = bothServe && nginx[key] == e.right[key] && haproxy[key] == e.right[key]
	}
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		right, stated := e.right[key]
		isRight := stated && ours[key] == right
		switch {
		case e.exact && stated && !isRight:
			problems = append(problems, fmt.Sprintf("%s is %q, want %q", key, ours[key], right))
		case slices.Contains([]string{"hung", "corrupt", "truncated without an error"}, ours[key]):
			problems = append(problems, fmt.Sprintf("%s is %q, which is wrong whatever the others do", key, ours[key]))
		case ours[key] == nginx[key], ours[key] == haproxy[key]:
		case isRight && (!bothServe || nginx[key] != haproxy[key]):
		case isRight && acceptedDifferences[[2]string{e.name, key}] != "":
		default:
			problems = append(problems, fmt.Sprintf("%s is %q, but %q in NGINX and %q in HAProxy", key, ours[key], nginx[key], haproxy[key]))
		}
	}
	return problems
}

// TestPeers_Cases has no UDP or HTTP/3, because HAProxy lacks the first, and both Debian builds the second.
func TestPeers_Cases(t *testing.T) {
	comparePeers(t, slices.Concat(sharingCases(), uploadCases(), failureCases(), streamingCases(), messageCases(), connectionCases()))
}

func TestPeers_Judge(t *testing.T) {
	served, lost := observation{"response": "complete", "status": "200"}, observation{"response": "failed"}
	changed, hung := observation{"response": "complete", "status": "201"}, observation{"response": "hung"}
	for name, c := range map[string]struct {
		nginx, haproxy, ours observation
		exact, passes        bool
	}{
		"all serve":                      {served, served, served, false, true},
		"only the others serve":          {served, served, lost, false, false},
		"served differently":             {served, served, changed, false, false},
		"right, but unlike both":         {changed, changed, served, false, false},
		"only the built-in proxy serves": {lost, lost, served, false, true},
		"lost as by one other":           {served, lost, lost, false, true},
		"lost although required":         {served, lost, lost, true, false},
		"all hang":                       {hung, hung, hung, false, false},
	} {
		problems := exchange{right: served, exact: c.exact}.judge(c.nginx, c.haproxy, c.ours)
		if (len(problems) == 0) != c.passes {
			t.Errorf("%s: %q", name, problems)
		}
	}
}
