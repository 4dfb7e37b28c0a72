//go:build full

package transparent

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"supercluster/region/record"
)

func TestLifecycle_Edge(t *testing.T) {
	r := newRig(t)
	dc := r.newRegion("dc1")
	dc.serveHTTP(":8080", "web")
	dc.sh("supercluster service register --timeout 1m web --id web-1 --address %s --port 8080", dc.IP4)
	dc.apply(`{kind: route, name: web, hosts: [web], backends: [{service: web}]}`)
	for n, engine := range []string{"envoy", "builtin"} {
		listen, status := dc.at4(10000+n), fmt.Sprint("127.0.0.1:", 15021+n)
		dc.start("supercluster", "proxy", "run", engine, "--engine", engine, "--listen", listen, "--status-listen", status)
		r.await("^200", dc.get(status+"/ready"))
		open := dc.awaitKeptAlive(listen)
		dc.sh("supercluster proxy drain --timeout 1m --status %s", status)
		r.Want("^503 draining", dc.get(status+"/ready")())
		r.await("^200 close=true", open)
		r.Want("^200 close=true", dc.keptAlive(listen)())
		dc.awaitGoAway(listen)
	}
}

// The token of a sidecar cannot read the instance, so only the proxy knows the port.
func TestLifecycle_SidecarPortInUse(t *testing.T) { onEachEngine(t, testLifecycleSidecarPortInUse) }

func testLifecycleSidecarPortInUse(r *rig) {
	dc := r.newRegion("dc1")
	h := dc.newHost()
	h.serveTCP(h.at4(15008), "other")
	dc.apply(`{kind: instance, service: db, id: db-1, address: %s, port: 3306, sidecar_port: 15008}`, h.IP4)
	h.startProxy("db-1", "db", "--instance", "db-1", "--status-listen", ":15021")
	r.await("^503 .*already in use", h.get("127.0.0.1:15021/ready"))
}

func TestLifecycle_WithoutLeader(t *testing.T) { onEachEngine(t, testLifecycleWithoutLeader) }

func testLifecycleWithoutLeader(r *rig) {
	r.Must(r.newRegion("dc1").server.Kill()) // only its keys are used
	nodes := []*region{{host: r.bareHost()}, {host: r.bareHost()}, {host: r.bareHost()}}
	members := fmt.Sprintf("n0: %q, n1: %q, n2: %q", nodes[0].at4(8501), nodes[1].at4(8501), nodes[2].at4(8501))
	for n, g := range nodes {
		name := fmt.Sprint("n", n)
		g.sh("supercluster tls issue %s --host %s --out tls", name, g.IP4)
		own := strings.NewReplacer("node: n1", "node: "+name, "dc1-data", name, "tls/dc1", "tls/"+name, fmt.Sprintf("n1: %q", g.at4(8501)), members)
		r.Must(os.WriteFile(r.Path(name+".yaml"), []byte(own.Replace(fmt.Sprintf(serverConfig, "dc1", g.IP4))), 0o600))
		g.server = g.start("supercluster", "server", "--config", name+".yaml", "--bootstrap")
	}
	dc := nodes[2]
	dc.use(dc)
	dc.Env = append(dc.Env, "SUPERCLUSTER_CERT=tls/ops.pem", "SUPERCLUSTER_KEY=tls/ops.key")
	status := func() string { return dc.try("supercluster status -o json") }
	r.await(fmt.Sprintf(`"feature_level": *%d`, record.FeatureLevel), status)
	dc.newHost().sidecar("web-1", "web", "--connect", dc.at4(8502)) // creates the CA and the token
	r.Must(nodes[0].server.Kill())
	r.Must(nodes[1].server.Kill())
	r.await("failed: exit", func() string { return dc.try("supercluster service ls --level linearizable --timeout 2s") })

	servers := nodes[0].at4(8502) + "," + nodes[1].at4(8502) + "," + dc.at4(8502)
	dc.newHost().sidecar("web-1", "web", "--instance", "web-1", "-n", "default", "--status-listen", ":15021", "--server", servers)
	r.awaitReady(dc.newHost().startProxy("web-1", "web", "--instance", "unregistered", "--status-listen", ":15021"))
	edge := dc.newHost()
	edge.Env = dc.Env
	r.awaitReady(edge.start("supercluster", "proxy", "run", "edge", "--engine", r.engines.others,
		"--listen", "127.0.0.1:80", "--server", servers))
}
