package gatewayapi

import (
	"fmt"
	"strings"
	"testing"

	"supercluster/test/testutil/testca"
)

func TestTranslate_LastValidCertificate(t *testing.T) {
	const listener = "parentRef: {name: edge, namespace: default}, listeners: [{name: b, protocol: HTTPS, port: 443, hostname: b.test, " +
		"tls: {certificateRefs: [{name: own, namespace: c}]}}]"
	gateway := edge(strings.Replace(secure, "a.test", "'*.test'", 1), allowSets) + manifest("ListenerSet", "set, namespace: b", listener) +
		manifest("HTTPRoute", "a, namespace: b", "parentRefs: [{kind: ListenerSet, name: set}], rules: ["+toWeb+"]")
	grant := manifest("ReferenceGrant", "g, namespace: c", "from: [{group: "+apiGroup+", kind: ListenerSet, namespace: b}], to: [{group: '', kind: Secret}]")
	own := func(uid int) string { return fmt.Sprint("own, namespace: c, uid: u", uid) }
	stored := map[string]string{}
	for _, d := range Translate(clusterOf(t, gateway+grant+secret(own(1), ca.Issue(testca.Names("b.test"))))).Gateways[0].Documents {
		stored[d.GetCertificate().GetName()] = d.GetCertificate().GetChain()
	}
	for name, c := range map[string]struct {
		objects string
		kept    bool
	}{
		"emptied":             {grant + data("Secret", own(1), ""), true},
		"another's host":      {grant + secret(own(1), ca.Issue(testca.Names("b.test", "x.test"))), true},
		"deleted":             {grant, false},
		"deleted and created": {grant + data("Secret", own(2), ""), false},
		"without the grant":   {data("Secret", own(1), ""), false},
	} {
		in := clusterOf(t, gateway+c.objects)
		in.Memory, in.StoredChain = &Memory{}, func(_, _ string) string { return "" }
		Translate(in) // as after a restart
		in.StoredChain = func(_, name string) string { return stored[name] }
		out, kept, routed := Translate(in), false, false
		for _, d := range out.Gateways[0].Documents {
			kept = kept || d.From.Name == "own" && d.GetCertificate().GetChain() == stored[d.GetCertificate().GetName()]
			routed = routed || d.From.Kind == "HTTPRoute"
		}
		conditions := out.Statuses[Reference{apiGroup, "ListenerSet", "b", "set"}].Listeners[0].Conditions
		if kept != c.kept || routed != c.kept || conditions[1].True || strings.Contains(conditions[1].Message, "last valid") != c.kept {
			t.Errorf("%s: kept %t, routed %t, conditions %+v", name, kept, routed, conditions)
		}
	}
}
