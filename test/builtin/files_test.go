package builtin

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/wait"
)

const changed = " changed\n"

func TestFiles_ReloadsFailNoRequest(t *testing.T) {
	r := newRig(t)
	a, b := r.backend("a"), r.backend("b")
	r.Write("lb.yaml", a.as("web"), route("site", "/", "web"))
	p := r.proxy("-f lb.yaml")
	r.expect("/", "200 a")
	stop := r.load("/", "200")
	r.after(p, changed, func() { r.Write("lb.yaml", b.as("web"), route("site", "/", "web")) })
	r.expect("/", "200 b")
	// The proxy's own check delays the new route, so the old one still needs the service that is removed.
	const warming = "{kind: resilience, name: next, target: {kind: service, name: next}, proxy_check: {type: http, path: /health, interval: 10s, timeout: 10s}}"
	r.after(p, changed, func() { r.Write("lb.yaml", a.as("next"), route("renamed", "/", "next"), warming) })
	r.expect("/", "200 a")
	r.after(p, " 0 records changed", func() { r.Must(p.Cmd.Process.Signal(syscall.SIGHUP)) })
	stop()
	for _, want := range []string{"503", "200"} {
		a.sick.Store(want == "503")
		wait.For(t, patience, "status "+want, func() bool { return strings.HasPrefix(r.get("/"), want) })
	}
	r.after(p, changed, func() { r.Write("lb.yaml", route("renamed", "/", "next")) })
	r.expect("/", "503")
}

func TestFiles_BadFileChangesNothing(t *testing.T) {
	r := newRig(t)
	r.Write("conf/a.yaml", respond("old"))
	p := r.proxy("-f conf")
	r.after(p, "error: conf/a.yaml:3: ", func() { r.Write("conf/a.yaml", respond("new"), "{kind: service, name: web, namespace: typo}") })
	r.after(p, "error: conf/b.yaml is empty", func() { r.Write("conf/b.yaml"); r.Write("conf/a.yaml", respond("new")) })
	r.expect("/", "200 old")
	r.after(p, " 1 record changed", func() { r.Must(os.Remove(r.Path("conf/b.yaml"))) })
	r.expect("/", "200 new")
}

func TestFiles_WaitsForTheWriter(t *testing.T) {
	r := newRig(t)
	r.Write("lb.yaml", respond("old"))
	p := r.proxy("-f lb.yaml")
	f, err := os.Create(r.Path("lb.yaml"))
	r.Must(err)
	_, err = f.WriteString(respond("new"))
	r.Must(err)
	if wait.Until(time.Second, 20*time.Millisecond, func() bool { return r.get("/") != "200 old" }) {
		t.Fatal("the proxy read a file that was still open for writing")
	}
	r.after(p, changed, func() { r.Must(f.Close()) })
	r.expect("/", "200 new")
}

// The directory has the layout of a Kubernetes volume.
func TestFiles_CertificatesAndNamespaces(t *testing.T) {
	r := newRig(t)
	publish := func(version string) *http.Transport {
		ca := testca.New()
		testca.Write(r.Path("site"), ca.Issue(testca.Names("127.0.0.1")))
		chain, err := os.ReadFile(r.Path("site.pem"))
		r.Must(err)
		key, err := os.ReadFile(r.Path("site.key"))
		r.Must(err)
		r.Write("conf/.."+version+"/lb.yaml",
			fmt.Sprintf("{kind: gateway, name: edge, proxies: [%s], listeners: [{name: tls, address: 127.0.0.1, port: %d, protocol: https, certificates: [{certificate: site}]}]}", r.id, r.port),
			fmt.Sprintf("{kind: certificate, name: site, chain: %q, key: %q}", chain, key),
			fmt.Sprintf("{kind: route, name: site, hosts: ['*'], backends: [{namespace: %s, service: web}]}", version),
			fmt.Sprintf("{kind: instance, namespace: %s, service: web, address: 127.0.0.1, port: %d}", version, r.backend(version).port),
			"{kind: namespace, name: "+version+"}")
		r.Must(os.Symlink(".."+version, r.Path("conf/..next")))
		r.Must(os.Rename(r.Path("conf/..next"), r.Path("conf/..data")))
		return &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: ca.Pool()}}
	}
	client := publish("v1")
	r.Must(os.Symlink("..data/lb.yaml", r.Path("conf/lb.yaml")))
	p := r.proxy("-f conf --gateway edge -t shop -n front")
	first := fetch(client, "https://"+r.address)
	r.after(p, " 0 records changed", func() { r.Must(p.Cmd.Process.Signal(syscall.SIGHUP)) })
	r.after(p, changed, func() { client = publish("v2") })
	if second := fetch(client, "https://"+r.address); first != "200 v1" || second != "200 v2" {
		t.Errorf("the responses are %q and %q:\n%s", first, second, p.Tail())
	}
}

func TestFiles_Check(t *testing.T) {
	r := newRig(t)
	const check = "proxy run lb -f lb.yaml --gateway edge --check -o json"
	const gateway = "{kind: gateway, name: edge, listeners: [{name: web, address: 127.0.0.1, port: 80}]}"
	r.Write("lb.yaml", gateway, route("site", "/", "typo"))
	r.run(check, 0, `"valid": true`, `"documents": 2`, `"lb.yaml:3: route site: `)
	r.Write("lb.yaml", respond("ok"))
	r.run(check, 2, `"valid": false`, `no gateway "edge"`)

	var documents, wants []string
	for i, c := range [][2]string{
		{"{kind: config, name: a, value: b}", "config a: this kind has no effect"},
		{"{kind: route, name: a, hosts: [a.example], files: {root: /srv}}", "route a: its files are not in an allowed directory"},
		{"{kind: transform, name: a, target: {kind: namespace}, ext_proc: {service: a}}", "transform a: the built-in proxy does not support ext_proc"},
		{"{kind: instance, service: a, id: a, address: 127.0.0.1, port: 1, checks: [{type: ttl}]}", "instance a/a: checks: "},
		{"{kind: instance, service: a, id: b, address: 127.0.0.1, port: 1, sidecar_port: 2}", "instance a/b: sidecar_port: requires servers"},
		{"{kind: instance, service: b, id: c, address: 'unix:/absent/a'}", "instance b/c: address: /absent/a is not in an allowed"},
		{"{kind: gateway, name: a, proxies: [lb], listeners: [{name: a, port: 1, protocol: https, certificates: [{certificate: a}]}]}", "gateway a: the files have no certificate"},
		{"{kind: gateway, name: edge, listeners: [{name: a, port: 1, protocol: https, certificates: [{certificate: /absent/a, key: /absent/b}]}]}", "gateway edge: listeners[0].certificates[0]: cannot load"},
	} {
		documents, wants = append(documents, c[0]), append(wants, fmt.Sprintf("error: lb.yaml:%d: %s", 2*i+1, c[1]))
	}
	r.Write("lb.yaml", documents...)
	r.run(check, 2, wants...)
}

func TestFlags_Rejected(t *testing.T) {
	r := newRig(t)
	r.Env = append(r.Env, "SUPERCLUSTER_SERVER="+r.address)
	command := "proxy run lb --listen " + r.address + " "
	for flags, want := range map[string]string{
		"--engine nginx":                   "--engine: ",
		"--check":                          "requires --file",
		"--data-dir data":                  "requires --engine builtin",
		"-f lb.yaml --service web":         "--service: cannot be used with --file",
		"-f lb.yaml --mesh-gateway":        "--mesh-gateway: cannot be used with --file",
		"-f lb.yaml --role sidecar":        "--role: ",
		"--engine builtin --gateway edge":  "cannot be used with a gateway",
		"--engine builtin -- -l info":      "only valid for Envoy",
		"-f lb.yaml --engine envoy":        "requires the built-in proxy",
		"--secrets login.yaml":             "--secrets: requires --engine builtin",
		"-f lb.yaml --server " + r.address: "--server: cannot be used with --file",
		"-f -":                             "cannot be reloaded",
	} {
		r.run(command+flags, 2, want)
	}
	r.run(command+"--envoy ./absent", 127, "use --engine builtin")
}
