package builtin

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/wait"
)

func (r *rig) loneGateway() string {
	return fmt.Sprintf("{kind: gateway, name: edge, listeners: [{name: web, address: 127.0.0.1, port: %d}]}", r.port)
}

func TestFiles_ProtectionSurvivesEditAndRestart(t *testing.T) {
	r := newRig(t)
	renamed := strings.Replace(respond("new"), "site", "shop", 1)
	r.Write("conf/lb.yaml", r.loneGateway(), respond("old"), requireKey)
	first := r.start("proxy run -f conf/lb.yaml")
	r.Prints(first, 0, "is ready")
	r.after(first, "not reloaded", func() { r.Write("conf/lb.yaml", r.loneGateway(), renamed, requireKey) })
	r.expect("/", "401")
	r.run("proxy run -f conf/lb.yaml --check", 2, `there is no route "site"`)

	r.Write("other.yaml", r.loneGateway(), respond("other"))
	r.run("proxy run -f other.yaml", 5, "in use")
	next := r.start("proxy run -f " + r.Path("conf/lb.yaml"))
	r.Prints(next, 0, "starts with the last valid configuration")
	r.Exits(first, 0)
	r.expect("/", "401")
	r.after(next, changed, func() { r.Write("conf/lb.yaml", r.loneGateway(), renamed) })
	r.expect("/", "200 new")
	next.Stop()

	r.Write("conf/lb.yaml", "{")
	r.run("proxy run lb -f conf/lb.yaml", 2, "conf/lb.yaml")
	r.Prints(r.start("proxy run -f conf/lb.yaml"), 0, "is ready")
	r.expect("/", "200 new")
}

func TestFiles_WithoutAPlaceForState(t *testing.T) {
	r := newRig(t)
	r.Write("lb.yaml", respond("ok"), requireKey)
	for _, home := range []string{"", r.Path("lb.yaml")} {
		r.Env = append(r.Env, "HOME="+home)
		r.proxy("-f lb.yaml").Stop()
	}
}

func TestFiles_LocalPaths(t *testing.T) {
	r := newRig(t)
	r.Write("conf/www/a.txt", "static")
	r.Write("conf/logs/access.log")
	r.Write("conf/lb.yaml", "{kind: route, name: site, hosts: ['*'], files: {root: www}}",
		"{kind: telemetry, name: log, target: {kind: namespace}, access_log: {to: logs/access.log}}")
	r.run("proxy run -f conf/lb.yaml --check --allow-path conf/www --listen "+r.address, 2, r.Path("conf/logs/access.log"), "--allow-path")
	r.proxy("-f conf/lb.yaml --allow-path conf/www --allow-path conf/logs")
	r.expect("/a.txt", "200 static")
	wait.For(t, patience, "the log entry", func() bool {
		text, _ := os.ReadFile(r.Path("conf/logs/access.log"))
		return strings.Contains(string(text), "/a.txt")
	})

	testca.Write(r.Path("conf/site"), testca.New().Issue(testca.Names("a.example")))
	chain, err := os.ReadFile(r.Path("conf/site.pem"))
	r.Must(err)
	key, err := os.ReadFile(r.Path("conf/site.key"))
	r.Must(err)
	r.Write("conf/tls.yaml", fmt.Sprintf("{kind: certificate, name: site, chain: %q, key: %q}", chain, key), "{kind: gateway, name: edge, "+
		"listeners: [{name: a, port: 1, protocol: https, certificates: [{certificate: site}, {certificate: site.pem, key: site.key}]}]}")
	r.run("proxy run -f conf/tls.yaml --check", 0)
}

func TestFlags_ACME(t *testing.T) {
	r := newRig(t)
	r.Write("lb.yaml", "{kind: route, name: shop, hosts: [shop.example], service: shop}")
	r.Write("wild.yaml", respond("ok"))
	r.Write("edge.yaml", r.loneGateway())
	const check = "--check --acme ops@example.org -f "
	r.run("proxy run "+check+"lb.yaml", 0, "valid: 1 document")
	for flags, want := range map[string]string{
		"lb --acme ops@example.org":                           "--acme: requires --file",
		"--check -f lb.yaml --acme-ca lb.yaml":                "--acme-ca: requires --acme",
		"--check -f lb.yaml --acme=":                          "--acme: is empty",
		"--check -f lb.yaml --acme nobody":                    "--acme: ",
		check + "lb.yaml --acme-directory http://127.0.0.1:1": "--acme-directory: ",
		check + "lb.yaml --acme-ca lb.yaml":                   "--acme-ca: ",
		check + "lb.yaml --listen " + r.address:               "--listen: cannot be used with --acme",
		check + "edge.yaml":                                   "gateway edge: cannot be used with --acme",
		check + "wild.yaml":                                   "only through DNS",
	} {
		r.run("proxy run "+flags, 2, want)
	}
	if _, err := os.Stat(r.Path(".local")); err == nil {
		t.Error("--check has created a directory")
	}
}

func TestExplain_FromFilesAsFromServers(t *testing.T) {
	r := newACMERig(t)
	r.Write("lb.yaml", r.loneGateway(), requireKey,
		fmt.Sprintf("{kind: route, name: site, hosts: [a.example], to: ['127.0.0.1:%d']}", r.backend("a").port),
		"{kind: transform, name: edge, target: {kind: gateway, name: edge}, max_body_size: 1000}")
	r.run("explain route -f lb.yaml --host a.example", 0, "route site: ", "access site", "transform edge")
	r.run("explain route -f lb.yaml --host a.example --server "+r.address, 2, "cannot be used with --file")
	r.servers(1)
	r.run("apply -f lb.yaml", 0)
	origin := regexp.MustCompile(`(?m)^ *"(region|node|revision|age|incarnation)": .*\n|\S+@\d+|` +
		`as seen by.*|\b[\d.]+[mµn]?s\b|\b(local|dc1)\b`)
	plain := func(args string) string {
		return strings.Join(strings.Fields(origin.ReplaceAllString(r.run("explain route "+args, 0), "")), " ")
	}
	for _, question := range []string{"--host a.example --gateway edge", "--host b.example --gateway edge --listener web", "site"} {
		for _, args := range []string{question, question + " -o json"} {
			if files, servers := plain(args+" -f lb.yaml"), plain(args); files != servers {
				t.Errorf("%s:\nfiles:   %s\nservers: %s", args, files, servers)
			}
		}
	}
}
