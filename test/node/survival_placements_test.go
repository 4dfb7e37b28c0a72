package node

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/adoption"
	"supercluster/registry"
	"supercluster/test/testutil/wait"
)

// checkInput runs a command, and reports an error unless it has the exit status and its output has the text.
func (r meshRegion) checkInput(input, line string, succeeds bool, want string) string {
	r.t.Helper()
	out, remarks, code := r.try(input, line)
	if (code == 0) != succeeds || !strings.Contains(out+remarks, want) {
		r.t.Errorf("%s: %s %s: exit %d with %q, want success %t with %q", r.Config.Region, line, input, code, out+remarks, succeeds, want)
	}
	return out + remarks
}

// omits reports an error if a command fails or its output has a text.
func (r meshRegion) omits(line, unwanted string) {
	r.t.Helper()
	if got := r.checkInput("", line, true, ""); strings.Contains(got, unwanted) {
		r.t.Errorf("%s: %s mentions %q: %s", r.Config.Region, line, unwanted, got)
	}
}

func (r meshRegion) groupStatus() *pb.GroupStatus {
	return importOK(r.Running().Federation.Admin().Status(r.t.Context())).GetGroup()
}

func TestSurvival_GroupIsNoLocation(t *testing.T) {
	d, all := startGroupRegions(t, 3)
	dc1, dc2 := all[0], all[1]
	dc1.do("namespace create other")
	dc1.do("namespace federate other --home dc1")
	dc1.do("config put c 1 -n other")
	dc1.succeeds(enableSurvival)
	group := dc1.groupStatus().GetName()
	for _, r := range all {
		r.shows("placement ls", group)
		r.omits("region peer ls", group)
		r.omits("mesh ca status", group)
		status := importOK(r.Running().Federation.Admin().Status(t.Context()))
		if n := len(status.GetReachability().GetRegions()); n != 2 || len(status.GetGrants()[0].GetRegions()) != 2 {
			t.Errorf("%s watches %d regions, and has the grants %v", r.Config.Region, n, status.GetGrants())
		}
		if got := r.request("/v1/catalog/datacenters", ""); strings.Count(got, "dc") < 3 || strings.Contains(got, group) {
			t.Errorf("the datacenters are %s", got)
		}
	}
	const member, oneHome = "member of the group that stores namespace default/default", "all its names have the group as their home"
	for line, reason := range map[string]string{
		"lookup web --region " + group:                          "not found",
		"region drain " + group:                                 group,
		"region cost set " + group + " 1ms":                     "has no cost",
		"region adopt " + group + " --force":                    "cannot be taken over",
		"region peer remove " + group:                           "is the group that stores namespace default/default",
		"region peer remove dc3":                                member,
		"region peer remove dc3 --everywhere":                   member,
		"region retire dc2 --to dc1 --force":                    member,
		"tenant link x --as default --remove --region dc1":      member,
		"tenant link x --as default --remove --region " + group: "is the group that stores",
		"placement put app/ --home dc2 --force":                 oneHome,
		"placement put app/ --home dc2 --adopt --force":         oneHome,
		"placement move app/ --to dc2":                          oneHome,
		"placement delete app/ --force":                         oneHome,
		"namespace federate default --home dc2 --force":         oneHome,
		"namespace federate default --home dc2 --adopt --force": oneHome,
		"namespace federate other --force --home " + group:      "cannot be chosen as a home",
		"namespace move other --to " + group:                    "cannot be chosen as a home",
		"namespace move default --to dc3":                       "cannot lead",
	} {
		dc2.checkInput("", line, false, reason)
	}
	dc2.checkInput("{kind: placement, home: dc2}", "apply -f -", false, oneHome)
	dc2.checkInput("{kind: placement, home: "+group+"}", "apply -f -", true, "written")
	for _, c := range [][2]string{{"namespace move default --to ", "dc2"}, {"namespace federate default --home ", "dc1"}} {
		dc2.checkInput("", c[0]+c[1], true, c[1]+" leads")
		if got := dc2.groupStatus(); got.GetPreferred() != c[1] || got.GetNamespaces()[0].GetState() != "surviving" {
			t.Errorf("after %s, the group is %v", c[0]+c[1], got)
		}
	}

	if err := d.Kill("dc1"); err != nil {
		t.Fatal(err)
	}
	dc2.succeeds("region adopt dc1 --yes")
	homes := regexp.MustCompile(`(?s)default +default +\(all\) +` + group + `.*other +\(all\) +dc2`)
	if got := dc2.do("placement ls"); !homes.MatchString(got) {
		t.Errorf("the placements are %s", got)
	}
	dc2.do("config put c 2 -n other --no-forward")
	dc2.succeeds("config put c 2")
	if err := dc1.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	dc2.succeeds("namespace federate other --survive region") // so the group has followed the takeover
}

const survivingKinds = `
{kind: schema, name: shop, prefix: shop/, document: "type: integer"}
---
{kind: flag, name: shop, variants: {"on": true, "off": false}, default_variant: "off"}
---
{kind: service, name: api, protocol: grpc}
---
{kind: route, name: shop, hosts: [shop.example], backends: [{service: web}, {service: db, namespace: local}]}
---
{kind: resilience, name: web, target: {kind: service, name: web}, timeouts: {total: 3s}}
---
{kind: resilience, name: everything, target: {kind: tenant}, timeouts: {total: 9s}}
---
{kind: limit, name: shop, target: {kind: route, name: shop}, rates: [{requests: 10, per: 1s}]}
---
{kind: gateway, name: edge, listeners: [{name: http, port: 8080},
  {name: db, port: 5432, protocol: tcp, forward: [{backends: [{service: db, namespace: local}]}]}]}
---
{kind: consumer, name: billing, keys: [{name: one, hash: "sha256:5d1f0c7b9a3e48d2b6f1a0c4e7d9823b5a6c1e0f4d7b2a9c8e3f6051b4d7a2c9"}]}
---
{kind: access, name: shop, target: {kind: route, name: shop}, api_key: {header: x-api-key}}
---
{kind: intention, name: web-api, source: web, destination: api, action: allow}
---
{kind: mesh, name: api, target: {kind: service, name: api}, mtls: strict}
---
{kind: failover, name: web, target: {kind: service, name: web}, rules: [{from: [dc1], to: [dc1, dc2]}]}
`

func TestSurvival_PlacedKinds(t *testing.T) {
	_, all := startGroupRegions(t, 3)
	dc1, dc2 := all[0], all[1]
	for _, r := range all {
		r.do("namespace create local")
		r.do("service register db -n local --id one --address 127.0.0.1 --port 80")
	}
	dc1.do("service register web --id one --address 127.0.0.1 --port 80")
	atHome := dc1.checkInput(survivingKinds, "apply -f - --dry-run", true, "would be written")
	dc1.succeeds(enableSurvival)
	if got := dc1.checkInput(survivingKinds, "apply -f - --dry-run", true, ""); got != atHome {
		t.Errorf("the dry run printed\n%s\nand before the change\n%s", got, atHome)
	}
	for _, r := range all {
		r.shows("lookup web --all-regions", "127.0.0.1")
		r.checkInput(survivingKinds, "apply -f - --set all", true, "failover web written")
		for _, document := range strings.Split(survivingKinds, "---") {
			name := strings.Join(regexp.MustCompile(`kind: (\w+), name: ([\w-]+)`).FindStringSubmatch(document)[1:], " ")
			r.checkInput("", "get "+name+" --level home -o yaml", true, "group-")
		}
		r.omits("config put shop/size 1 --format json", "will be written")
		r.checkInput("", "config put shop/size true", false, "integer")
		r.checkInput("", "service get web --level home", true, "127.0.0.1")
		r.checkInput("", "service ls --level home", true, "web")
		r.checkInput("", "rollout status --level home", true, "")
		r.checkInput("", "service register new --address 127.0.0.1 --port 80 --id "+r.Config.Region, true, "")
	}

	routes := pb.NewRegistryServiceClient(dc1.nativeConn())
	for service, warns := range map[string]bool{"web": false, "missing": true} {
		route := &pb.Route{Name: service, Hosts: []string{service + ".example"}, Backends: []*pb.Backend{{Service: service}}}
		resp, err := routes.PutRoute(t.Context(), &pb.PutRouteRequest{Route: route})
		if err != nil || strings.Contains(strings.Join(resp.GetWarnings(), ""), `"`+service+`"`) != warns {
			t.Errorf("the route to %s got %v, %v", service, resp.GetWarnings(), err)
		}
	}
	const changed = "{kind: resilience, name: web, target: {kind: service, name: web}, timeouts: {total: 4s}, rollout: {}}"
	first := importOK(pb.NewResourceServiceClient(dc2.nativeConn()).GetResource(t.Context(), &pb.GetResourceRequest{
		Kind: "resilience", Name: "web", Read: &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_HOME},
	})).GetResource().GetResilience().GetMeta().GetModifyRevision()
	dc2.checkInput(changed, "apply -f -", true, "is rolling out")
	dc2.checkInput(changed, "apply -f - --at-once", true, "written")
	dc2.checkInput("", "history resilience web --level home", true, "@dc2")
	dc2.checkInput("", fmt.Sprint("rollback resilience web ", first), true, "")
	dc2.checkInput("", "get resilience web --level home -o yaml", true, "total: 3s")

	dc2.shows("get failover web", "web")
	dc2.checkInput(strings.Split(survivingKinds, "---\n{kind: failover")[0], "apply -f - --set all --prune", true, "failover web")
	dc1.checkInput("", "get failover web --level home", false, "there is no failover policy")

	dc2.apply("{kind: binding, name: ci, namespaces: [default], roles: [editor], subjects: [{token: ci}]}")
	as := " --token " + regexp.MustCompile(`sct_\w+`).FindString(dc2.do("token create ci"))
	dc2.checkInput("", "config put c 1"+as, true, "group-")
	dc2.checkInput(changed, "apply -f - --at-once"+as, true, "written")
	dc2.checkInput("", "delete resilience everything"+as, false, "denied")
	dc2.checkInput("{kind: route, name: r, hosts: [r.example], backends: [{service: db, namespace: local}]}", "apply -f -"+as, false, "denied")
	dc2.checkInput("", "namespace move default --to dc2"+as, false, "denied")
	dc2.checkInput("", "delete resilience everything", true, "")
	dc2.checkInput("{kind: gateway, name: tls, proxies: [edge], listeners: [{name: s, port: 443, protocol: https, "+
		"certificates: [{certificate: local/shop}]}], serves: [{namespace: local, hosts: [a.example]}]}", "apply -f -", true, "written")

	session := regexp.MustCompile(`"session_token": *"([^"]+)"`).FindStringSubmatch(dc2.do("config put c latest -o json"))[1]
	dc1.checkInput("", "config get c --session "+session, true, "latest")
	dc1.checkInput("", "config get c --max-age 30s", true, "latest")
}

func TestSurvival_NamespaceDocumentAndLateMember(t *testing.T) {
	_, all := startGroupRegions(t, 4)
	dc1, dc2, dc4 := all[0], all[1], all[3]
	dc1.do("tenant create shop")
	join := func(r meshRegion) string {
		return r.checkInput(dc1.do("federation invite --share shop"), "federation join -", true, "dc1")
	}
	join(dc2)
	join(all[2])
	const document = "{kind: namespace, name: prod, survive: region, regions: [dc2, dc1], witness: dc3}\n---\n" +
		"{kind: config, namespace: prod, name: c, value: kept}"
	dc1.checkInput("{kind: namespace, name: prod, witness: dc3}", "apply -t shop -f -", false, "must be region")
	dc1.checkInput(document, "apply -t shop -f - --dry-run --diff", true, "+survive: region")
	dc1.checkInput(document, "apply -t shop -f -", true, "namespace shop/prod survives")
	group := dc1.groupStatus().GetName()
	dc2.shows("get namespace prod -t shop -o yaml", "witness: dc3")
	shown := dc2.checkInput("", "get namespace prod -t shop -o yaml", true, "survive: SURVIVE_REGION")
	for _, same := range []string{shown, document, "{kind: namespace, name: prod}"} {
		dc2.checkInput(same, "apply -t shop -f - --diff", true, "namespace shop/prod is unchanged")
	}
	dc2.checkInput("", "namespace set prod -t shop --description text", true, "changed")
	dc2.checkInput("", "namespace delete prod -t shop --yes", false, "--survive node")
	dc2.checkInput("", "tenant delete shop --yes", false, "")
	_, err := pb.NewTenantServiceClient(dc2.nativeConn()).CreateNamespace(t.Context(), &pb.CreateNamespaceRequest{
		Namespace: &pb.Namespace{Name: "direct", Survive: pb.Survive_SURVIVE_REGION},
	})
	if err == nil || !strings.Contains(err.Error(), "SetSurvival") {
		t.Errorf("a call that cannot change the setting got %v", err)
	}

	node := dc2.Running()
	for _, in := range []registry.NamespaceKey{registry.NamespaceOf("shop", "prod"), registry.NamespaceOf("", "")} {
		tenant, namespace, _ := node.Live.View().NamespaceIDs(in.Tenant, in.Namespace)
		clients := importOK(node.Federation.Adopter().StandsIn(adoption.Space{Tenant: tenant, Namespace: namespace}, in.Tenant, [16]byte{}))
		proxies := importOK(node.Federation.HasCopy(node.Live.View(), in, dc1.Running().Identity.RegionID))
		if !proxies || !clients && in.Tenant != "shop" { // dc4 does not share that tenant yet
			t.Errorf("in %v, clients can fail over: %t, and proxies: %t", in, clients, proxies)
		}
	}

	dc4.do("tenant create shop")
	dc4.do("namespace create prod -t shop")
	dc4.do("kv put own 1 -t shop -n prod")
	dc4.checkInput(dc1.do("federation invite --share shop"), "federation join -", false, "but here the namespace has data")
	dc4.do("kv delete own -t shop -n prod")
	if got := join(dc4); strings.Count(got, group) > 1 {
		t.Errorf("the join lists the group beyond its placement: %s", got)
	}
	dc4.shows("config get c -t shop -n prod", "kept")
	dc4.succeeds("config put late 1 -t shop -n prod")
	dc4.shows("kv put k 1 -t shop -n prod", "not a member of the group")

	dc1.succeeds("namespace federate default --survive region") // a second tenant
	dc2.succeeds("kv put k 1")
	dc2.checkInput("{kind: namespace, name: prod, survive: node}", "apply -t shop -f - --allow-survive-node", true, "no longer survives")
	dc2.omits("get namespace prod -t shop -o yaml", "SURVIVE_REGION")
	dc2.shows("config get late -t shop -n prod", "1")
}

func TestSurvival_OtherRegionsLeave(t *testing.T) {
	_, all := startGroupRegions(t, 6)
	dc1 := all[0]
	dc1.do("namespace create prod")
	dc1.do("namespace federate prod --home dc1")
	dc1.succeeds("namespace federate prod --survive region --regions dc1,dc2,dc3")
	dc1.apply("{kind: binding, name: ci, regions: [dc2], namespaces: [prod], roles: [editor], subjects: [{token: ci}]}")
	as := " --token " + regexp.MustCompile(`sct_\w+`).FindString(dc1.do("token create ci --regions dc2"))
	for _, r := range all[:2] {
		r.succeeds("config put shared 1 -n prod" + as)
	}
	hasPeers := func(n int) {
		t.Helper()
		wait.For(t, time.Minute, fmt.Sprintf("the group has %d peers", n), func() bool {
			status, _ := pb.NewFederationServiceClient(dc1.nativeConn()).GetFederation(t.Context(), &pb.GetFederationRequest{Group: true})
			return len(status.GetPeers()) == n
		})
	}
	hasPeers(6)
	all[5].succeeds("region retire dc6 --to dc1 --force --yes")
	hasPeers(5)
	dc1.checkInput("", "region peer remove dc5 --everywhere --yes", true, "removed")
	hasPeers(4)
	for _, r := range all[:2] {
		r.do("region peer remove dc4 --yes")
	}
	hasPeers(3)
	dc1.succeeds("config put c 1 -n prod")
}
