//go:build full

package node

import (
	"fmt"
	"net/http"
	"testing"
)

// registerShop registers the service shop on a node.
func (s consulSide) registerShop(t *testing.T, node, serf, status string) {
	s.put(t, "catalog/register", fmt.Sprintf(`{"Node":%q,"Address":"192.0.2.1","Service":{"Service":"shop","Port":80},
		"Checks":[{"CheckID":"serfHealth","Name":"Serf","Status":%q},{"CheckID":"up","Name":"Up","ServiceID":"shop","Status":%q}]}`, node, serf, status))
}

func (s consulSide) deregister(t *testing.T, nodes ...string) {
	for _, node := range nodes {
		s.put(t, "catalog/deregister", fmt.Sprintf(`{"Node":%q}`, node))
	}
}

func (c consulImport) testEditedHere(t *testing.T) {
	const flags, server, passing = "--only services --prune ", "node old-server: skipped", "health/service/shop?passing"
	defer c.old.deregister(t, "edited", "other")
	c.old.registerShop(t, "edited", "passing", "passing")
	c.old.registerShop(t, "other", "passing", "passing")
	c.imports(t, flags, 0, server)
	c.here.put(t, "catalog/register", `{"Node":"edited","Address":"192.0.2.1","NodeMeta":{"rack":"mine"},"Service":{"Service":"shop","Port":80,"Tags":["blue"]}}`)
	for _, step := range [][3]string{{"passing", "critical", "!blue"}, {"passing", "passing", "blue"}, {"critical", "passing", "!mine"}, {"passing", "passing", "mine"}} {
		c.old.registerShop(t, "edited", step[0], step[1])
		for _, mode := range []string{"--dry-run", ""} {
			c.imports(t, flags+mode, 0, "node edited: kept", server, "service edited/shop: kept")
		}
		c.here.want(t, passing, step[2])
	}
	c.old.deregister(t, "edited")
	c.imports(t, flags, 5, "node edited: kept", server, "service edited/shop: failed: it was removed from Consul")
	c.imports(t, flags+"--assume imported", 0, "node edited: deleted", server, "service edited/shop: deleted")
	c.here.want(t, passing, "!blue", "other")
}

func (c consulImport) testRestoredRegion(t *testing.T) {
	const imports, passing = "import consul --only services,intentions ", "health/service/shop?passing"
	dc1, dc2, _ := startSecretSites(t)
	here := consulSide{url: "http://" + dc1.Config.Listen.HTTP}
	peer, backup := consulSide{url: "http://" + dc2.Config.Listen.HTTP, query: "dc=dc1&stale"}, t.TempDir()
	defer c.old.deregister(t, "n-early", "n-dies", "n-gone")
	c.old.registerShop(t, "n-early", "passing", "critical")
	dc1.run(imports)
	dc1.run("backup create --out " + backup)
	for _, node := range []string{"n-early", "n-dies", "n-gone"} {
		c.old.registerShop(t, node, "passing", "passing")
	}
	allow := jsonField(t, c.old.do(t, http.MethodPost, "connect/intentions", `{"SourceName":"late","DestinationName":"shop","Action":"allow"}`), "ID")
	dc1.run(imports)
	here.put(t, "catalog/register", `{"Node":"n-own","Address":"192.0.2.2","Service":{"Service":"shop","Port":80}}`)
	dc2.until("n-own", func() string { return peer.do(t, http.MethodGet, passing, "") })
	dc2.until("late", func() string { out, _ := dc2.try("get intention"); return out })
	dc1.restoreFrom(backup)
	dc1.until("not healed: namespace default/default is federated, but its keys", func() string { out, _ := dc1.try("federation status"); return out })
	here.want(t, passing, "n-early", "n-dies", "n-gone", "n-own")

	c.old.deregister(t, "n-gone")
	c.old.do(t, http.MethodDelete, "connect/intentions/"+allow, "")
	dc1.run("!"+imports+"--verify", "n-gone/shop", "late => shop")
	c.old.registerShop(t, "n-early", "passing", "critical")
	c.old.registerShop(t, "n-dies", "critical", "passing")
	for _, flags := range []string{"--prune", "--prune --overwrite --force"} {
		dc1.run("!"+imports+flags, "n-gone/shop", "n-own/shop", "late => shop", "--assume")
		here.want(t, passing, "!n-early", "!n-dies", "n-own")
	}
	dc1.run("import consul --only intentions --prune --force --assume imported", "1 deleted")
	here.deregister(t, "n-gone")
	dc1.run(imports + "--prune --assume local")
	dc1.run(imports + "--verify")
	here.want(t, passing, "n-own")
}
