package differential

import "codeberg.org/miekg/dns"

func (g *generator) read() request {
	return get(pick(g, g.catalogRead, g.catalogRead, g.healthRead, g.healthRead, g.agentRead, g.keyRead, g.keyRead, g.otherRead)())
}

func (g *generator) node() string {
	return g.anyCase(pick(g, pick(g, nodes...), pick(g, nodes...), pick(g, nodes...), "n1", "none"))
}

// filter returns a parameter with a combination of some conditions, or rarely with an invalid expression.
func (g *generator) filter(conditions ...string) string {
	a, b := pick(g, conditions...), pick(g, conditions...)
	if g.oneIn(20) {
		return "filter=" + pick(g, a+" and", "Unknown == 1")
	}
	return "filter=" + pick(g, a, a, "not "+a, a+" and "+b, a+" or not ("+b+")")
}

func (g *generator) serviceFilter() string {
	return g.filter("Port == 80", "v1 in Tags", "Tags is empty", "Meta.rack == r1", `Service matches "^[wW]eb"`, "Weights.Passing != 1")
}

func (g *generator) checkFilter() string {
	return g.filter("Status == passing", `ServiceID != ""`, `Name contains "check"`, `Notes == notes`)
}

func (g *generator) catalogRead() string {
	const meta = "node-meta=rack:r1"
	return "/v1/catalog/" + pick(g,
		"nodes"+g.params(meta, g.filter("Node == alpha", "rack in Meta", "Meta.rack != r1", `Address matches "^10"`)),
		"services"+g.params(meta),
		"service/"+escape(g.anyCase(pick(g, services...)))+g.params("tag="+pick(g, "v1", "primary"), g.filter("ServicePort == 80", "v1 in ServiceTags", "NodeMeta.rack == r1")),
		"service/"+escape(pick(g, services...))+g.params(meta, "stale"),
		"node/"+g.node()+g.params(g.serviceFilter()),
		"node-services/"+g.node(),
	)
}

func (g *generator) healthRead() string {
	service := escape(pick(g, services...))
	return "/v1/health/" + pick(g,
		"service/"+service,
		"service/"+service+g.params("passing", "tag=v1", "tag=Primary", "node-meta=rack:r1", "consistent",
			g.filter("Service.Port == 80", "Checks.Status == passing", "Checks.Status != passing", "v1 in Service.Tags", "Node.Meta.rack == r1")),
		"checks/"+service+g.params(g.checkFilter()),
		"node/"+g.node()+g.params(g.checkFilter()),
		"state/"+pick(g, "any", "passing", "warning", "critical")+g.params("node-meta=rack:r1"),
	)
}

func (g *generator) agentRead() string {
	return "/v1/agent/" + pick(g,
		"services"+g.params(g.serviceFilter()),
		"checks"+g.params(g.checkFilter()),
		"service/"+escape(g.serviceID()),
		"health/service/id/"+escape(g.serviceID())+g.params("format=text"),
		"health/service/name/"+escape(pick(g, services...))+g.params("format=text"),
	)
}

func (g *generator) keyRead() string {
	return "/v1/kv/" + pick(g,
		escape(pick(g, keys...))+g.params("raw"),
		escape(pick(g, prefixes...))+"?recurse",
		escape(pick(g, prefixes...))+g.params("separator="+pick(g, "/", "/", "b"))+"&keys",
	)
}

func (g *generator) otherRead() string {
	query := pick(g, g.id(queryID), pick(g, queries...), "q", "geo-web")
	return "/v1/" + pick(g,
		"session/list", "session/info/"+g.id(sessionID), "session/node/"+g.node(),
		"event/list"+g.params("name=deploy"),
		"query", "query/"+g.id(queryID), "query/"+query+"/execute", "query/"+query+"/execute", "query/"+query+"/explain",
		pick(g, "catalog/datacenters", "catalog/service/", "catalog/node/", "health/service/", "health/state/", "health/service/web?passing=x", "kv/", "session/info/",
			"kv/a?index=x", "kv/a?wait=x", "kv/a?stale&consistent", "catalog/nodes?dc=other", "kv/a?index=99999999&wait=1ms", "catalog/services?index=99999999&wait=1ms"),
	)
}

func (g *generator) question() (name string, kind uint16) {
	if g.oneIn(10) {
		return pick(g, "1.0.0.10.in-addr.arpa.", "2.0.0.10.in-addr.arpa."), dns.TypePTR
	}
	service := g.anyCase(pick(g, services[:2]...))
	name = pick(g, service+".service", service+".service", pick(g, "v1.", "primary.", "a.b.")+service+".service",
		"_"+service+pick(g, "._tcp", "._v1")+".service", g.node()+".node", pick(g, "q", "geo-web")+".query")
	return name + pick(g, ".consul.", ".dc1.consul."), pick(g, dns.TypeA, dns.TypeA, dns.TypeSRV, dns.TypeSRV, dns.TypeAAAA, dns.TypeANY)
}
