package differential

import (
	"fmt"
	"net/http"
	"slices"
)

func (g *generator) write() write {
	return pick(g,
		g.catalogRegister, g.catalogRegister, g.catalogRegister, g.catalogRegister, g.catalogDeregister,
		g.agentRegister, g.agentRegister, g.agentCheck, g.agentChange, g.agentChange,
		g.keyWrite, g.keyWrite, g.keyWrite, g.lock, g.lock, g.session, g.session, g.transaction, g.transaction,
		g.event, g.query, g.invalid,
	)()
}

func put(path, body string) write { return write{request: request{http.MethodPut, path, body}} }

// service returns an ID and a definition. An ID keeps its name, which goes into the given field.
func (g *generator) service(nameField string) (string, object) {
	n := g.IntN(len(services))
	id := services[n]
	s := g.with(object{nameField: id}, object{
		"Tags": g.some(tags...), "Address": pick(g, addresses...), "Port": 80, "Meta": g.meta(),
		"Weights": object{"Passing": pick(g, 1, 10), "Warning": pick(g, 0, 1, 3)}, "EnableTagOverride": g.oneIn(2),
	})
	if !g.oneIn(3) {
		id = ids[n]
		s["ID"], s["Port"] = id, pick(g, 8080, 65535) // of two instances with one port, Consul's DNS picks one at random
	}
	return id, s
}

func (g *generator) serviceID() string {
	return pick(g, pick(g, ids...), pick(g, ids...), pick(g, services...))
}

func (g *generator) catalogCheck(serviceID string) object {
	check := g.with(object{"CheckID": pick(g, checkIDs...), "Name": "a check", "Status": pick(g, statuses...)}, object{"Notes": "notes", "Output": pick(g, "ok", "a\nb")})
	if serviceID != "" {
		check["CheckID"], check["ServiceID"] = "of-"+serviceID, serviceID
	}
	return check
}

func (g *generator) catalogRegister() write {
	n := g.IntN(len(nodes))
	body := g.with(object{"Node": nodes[n], "Address": pick(g, addresses[n], addresses[n], addresses[4])}, object{
		"NodeMeta": g.meta(), "TaggedAddresses": map[string]string{"wan": "192.0.2.1"}, "SkipNodeUpdate": true, "Datacenter": "dc1",
	})
	if n%2 == 0 {
		body["ID"] = fmt.Sprintf("1234567%d-1111-2222-3333-444444444444", n)
	}
	if !g.oneIn(4) {
		var id string
		id, body["Service"] = g.service("Service")
		g.with(body, object{"Check": g.catalogCheck(id)})
	}
	if g.oneIn(4) {
		body["Checks"] = []object{g.catalogCheck("")}
	}
	return g.send(http.MethodPut, "/v1/catalog/register", body)
}

func (g *generator) catalogDeregister() write {
	body := pick(g, object{}, object{"ServiceID": g.serviceID()}, object{"CheckID": pick(g, checkIDs...)}, object{"CheckID": "of-" + g.serviceID()})
	body["Node"] = g.anyCase(pick(g, nodes...))
	return g.send(http.MethodPut, "/v1/catalog/deregister", body)
}

func (g *generator) ttlCheck() object {
	return g.with(object{"TTL": "1h"}, object{"Status": pick(g, statuses...), "Notes": "notes", "Name": "named", "DeregisterCriticalServiceAfter": "2h"})
}

func (g *generator) agentRegister() write {
	_, s := g.service("Name")
	// Consul 1.7.3's anti-entropy writes a service with EnableTagOverride and no tags again, at a random time.
	if list, _ := s["Tags"].([]string); len(list) == 0 && s["EnableTagOverride"] == true {
		s["Tags"] = tags[:1]
	}
	g.with(s, pick(g, object{"Check": g.ttlCheck()}, object{"Checks": []object{g.ttlCheck(), g.ttlCheck()}}))
	return g.send(http.MethodPut, "/v1/agent/service/register"+g.params("replace-existing-checks=true"), s)
}

func (g *generator) agentCheck() write {
	check := g.ttlCheck()
	if check["Name"] = pick(g, checkIDs...); g.oneIn(2) {
		id := g.serviceID()
		check["ID"], check["ServiceID"] = "of-"+id, id
	}
	return g.send(http.MethodPut, "/v1/agent/check/register", check)
}

func (g *generator) agentChange() write {
	service := escape(g.serviceID())
	check := pick(g, escape(pick(g, checkIDs...)), "service:"+service, "service:"+service+":1", "of-"+service)
	maintenance := g.params("reason=new disk") + "&enable=" + pick(g, "true", "false", "false")
	return pick(g,
		put("/v1/agent/service/deregister/"+service, ""),
		put("/v1/agent/check/deregister/"+check, ""),
		put("/v1/agent/check/"+pick(g, "pass/", "pass/", "warn/", "fail/")+check+g.params("note=a note"), ""),
		g.send(http.MethodPut, "/v1/agent/check/update/"+check, object{"Status": pick(g, statuses...), "Output": "output"}),
		put("/v1/agent/service/maintenance/"+service+maintenance, ""),
		put("/v1/agent/maintenance"+maintenance, ""),
	)
}

func (g *generator) value() string { return pick(g, "", "x", "y", "\x00\xff\r\n", `{"a": 1}`) }

func (g *generator) keyWrite() write {
	key, cas := pick(g, keys...), "cas="+pick(g, "0", "1", currentIndex, currentIndex)
	r := request{http.MethodPut, "/v1/kv/" + escape(key) + g.params(cas, "flags="+pick(g, "0", "7", "18446744073709551615")), g.value()}
	if g.oneIn(4) {
		r = request{http.MethodDelete, "/v1/kv/" + escape(key) + g.params(cas, "recurse"), ""}
	}
	return write{r, key}
}

func (g *generator) lock() write {
	return put("/v1/kv/"+pick(g, "lock", "a/b")+g.params("flags=3")+pick(g, "&acquire=", "&acquire=", "&release=")+g.id(sessionID), g.value())
}

func (g *generator) session() write {
	if g.oneIn(3) {
		return put("/v1/session/"+pick(g, "destroy/", "renew/")+g.id(sessionID), "")
	}
	// A lock delay is either absent or longer than the test.
	body := g.with(object{"LockDelay": pick(g, "0s", "0s", "0s", "60s")}, object{"Name": "a session", "TTL": pick(g, "1h", "600s"), "Behavior": pick(g, "release", "delete")})
	if g.oneIn(2) {
		body["Node"], body["Checks"] = pick(g, nodes...), pick(g, []string{}, []string{}, []string{pick(g, checkIDs...)})
	}
	return g.send(http.MethodPut, "/v1/session/create", body)
}

func (g *generator) transaction() write {
	key, ops := pick(g, keys...), []object{}
	for range 1 + g.IntN(3) {
		more := slices.Concat(ops, pick(g, []object{g.keyOperation(key)}, []object{g.keyOperation(key)}, g.catalogOperations()))
		if !setsAndDeletes(more) {
			ops = more
		}
	}
	w := g.send(http.MethodPut, "/v1/txn", ops)
	w.key = key
	return w
}

// setsAndDeletes reports whether operations both set and delete one node, service or check. SuperCluster writes only
// their net effect. That is a documented difference, after which the two states could no longer be compared.
func setsAndDeletes(ops []object) bool {
	seen := map[[2]any]bool{}
	for _, op := range ops {
		for kind, name := range map[string]string{"Node": "Node", "Service": "ID", "Check": "CheckID"} {
			body, ok := op[kind].(object)
			if !ok {
				continue
			}
			fields, _ := body[kind].(object)
			node, ok := body["Node"].(string)
			if !ok {
				node, _ = fields["Node"].(string)
			}
			subject := [3]any{kind, node, fields[name]}
			if seen[[2]any{subject, body["Verb"]}] = true; seen[[2]any{subject, "set"}] && seen[[2]any{subject, "delete"}] {
				return true
			}
		}
	}
	return false
}

func (g *generator) keyOperation(key string) object {
	op := object{"Key": pick(g, key, key, pick(g, keys...)), "Verb": pick(g, "set", "set", "set", "cas", "get", "get-tree", "delete", "delete-tree", "delete-cas",
		"check-index", "check-not-exists", "lock", "unlock", "check-session")}
	switch op["Verb"] {
	case "cas", "delete-cas", "check-index":
		op["Key"], op["Index"] = key, pick(g, 0, 987654321, 987654321)
	case "lock", "unlock", "check-session":
		op["Session"] = g.id(sessionID)
	}
	return object{"KV": g.with(op, object{"Value": []byte(g.value()), "Flags": 5})}
}

func (g *generator) catalogOperations() []object {
	n, verb := g.IntN(len(nodes)), pick(g, "set", "set", "get", "delete")
	id, service := g.service("Service")
	service["ID"] = id
	check := g.catalogCheck("")
	check["Node"] = nodes[n]
	node := func(verb string) object {
		return object{"Node": object{"Verb": verb, "Node": object{"Node": nodes[n|1], "Address": addresses[n|1]}}}
	}
	return pick(g,
		[]object{node(verb)},
		// Consul 1.7.3 loses the error of setting a service on a node that does not exist.
		[]object{node("set"), {"Service": object{"Verb": verb, "Node": nodes[n|1], "Service": service}}},
		[]object{{"Check": object{"Verb": verb, "Check": check}}},
	)
}

func (g *generator) event() write {
	return put("/v1/event/fire/"+pick(g, "deploy", "Re%20start")+g.params("node="+pick(g, "n.", "other")), g.value())
}

func (g *generator) query() write {
	body := g.with(object{"Name": pick(g, queries...), "Service": g.with(object{"Service": pick(g, services...)}, object{
		"OnlyPassing": true, "Tags": pick(g, []string{}, []string{"v1"}, []string{"!primary"}), "NodeMeta": g.meta(),
	})}, object{"DNS": object{"TTL": "10s"}})
	if body["Name"] == "geo-" {
		body["Template"], body["Service"] = object{"Type": "name_prefix_match"}, object{"Service": "${name.suffix}"}
	} else if g.oneIn(4) {
		body["Session"] = g.id(sessionID)
	}
	return pick(g, g.send(http.MethodPost, "/v1/query", body), g.send(http.MethodPost, "/v1/query", body),
		g.send(http.MethodPut, "/v1/query/"+g.id(queryID), body), write{request: request{http.MethodDelete, "/v1/query/" + g.id(queryID), ""}})
}

func (g *generator) invalid() write {
	const register, node = "/v1/agent/service/register", `{"Node":"alpha","Address":"10.0.0.1",`
	return pick(g,
		put(pick(g, register, "/v1/catalog/register", "/v1/catalog/deregister", "/v1/agent/check/register", "/v1/txn", "/v1/session/create"), "{"),
		put("/v1/catalog/register", pick(g, `{}`, `{"Node":"alpha"}`, node+`"ID":"x"}`, node+`"Unknown":1}`, node+`"Service":{"ID":"x"}}`, node+`"Check":{"Name":"c","ServiceID":"none"}}`)),
		put("/v1/catalog/deregister", `{}`),
		put(register, pick(g, `{}`, `{"Name":"x","Address":"0.0.0.0"}`, `{"Name":"x","Meta":{"a b":""}}`, `{"Name":"x","Weights":{"Passing":0}}`,
			`{"Name":"x","Check":{"TTL":"1h","Status":"x"}}`, `{"Name":"x","Check":{"TTL":"x"}}`, `{"Name":"x","Unknown":1}`)),
		put("/v1/agent/check/register", pick(g, `{}`, `{"Name":"x"}`, `{"Name":"x","TTL":"1h","Status":"x"}`)),
		put(pick(g, "/v1/agent/maintenance", "/v1/agent/maintenance?enable=x", "/v1/agent/service/maintenance/?enable=true", "/v1/agent/check/update/c1"), `{"Status":"x"}`),
		put("/v1/kv/"+pick(g, "", "a?flags=x", "a?cas=-1", "a?cas=1&acquire=x", "a?dc=other"), ""),
		put("/v1/session/create", pick(g, `{"TTL":"1s"}`, `{"TTL":"x"}`, `{"Behavior":"x"}`, `{"Node":"none"}`, `{"Checks":["none"]}`)),
		put(pick(g, "/v1/session/destroy/", "/v1/session/renew/", "/v1/event/fire/", "/v1/event/fire/x?node=(", "/v1/event/fire/x?tag=t", "/v1/catalog/nodes"), ""),
		put("/v1/txn", pick(g, `[{"KV":{"Verb":"x","Key":"a"}}]`, `[{"KV":{"Verb":"set"}}]`)),
		g.send(http.MethodPut, "/v1/txn", slices.Repeat([]object{{"KV": object{"Verb": "set", "Key": "a"}}}, 129)),
		write{request: request{http.MethodPost, "/v1/query", pick(g, `{}`, `{"Service":{"Service":"x"},"DNS":{"TTL":"x"}}`, `{"Name":"x","Service":{"Service":"x"},"Template":{"Type":"x"}}`)}},
	)
}
