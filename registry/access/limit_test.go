package access

import (
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
)

func TestLimit_IsAnIntersection(t *testing.T) {
	bound := func(tenant string, ranges []KeyRange, verb string, names ...string) Principal {
		rules := CompileRanges([]*pb.RoleRule{{Verbs: []string{verb}, Kinds: []string{Wildcard}, Names: names}}, ranges)
		return Principal{Rights: NewRights([]Source{{Tenant: tenant, Rules: rules}})}
	}
	principals := []Principal{
		{},
		{Role: RoleOperator},
		{Role: RoleReader},
		{Role: RoleOperator, Tenant: "other"},
		bound("shop", nil, Wildcard, "a*", "b"), bound(AllTenants, nil, "put", "ab*"), bound("other", nil, Wildcard),
		bound("shop", []KeyRange{{Verbs: []Verb{VerbPut}, From: "aa", To: "c"}}, "get", "c"),
	}
	for i, origin := range principals {
		for j, own := range principals {
			r, limited := Request{Kind: KindKV, Tenant: "shop", Namespace: "prod"}, own
			for _, r.Verb = range []Verb{VerbGet, VerbPut} {
				limited.Limit = NewLimit("dc2", r.Tenant, r.Namespace, origin.Permissions(r.Verb, r.Kind, r.Tenant, r.Namespace))
				for _, r.Name = range []string{"", "a", "ab", "b", "bb", "c"} {
					for _, r.Match = range []Match{MatchName, MatchPrefix, MatchRange} {
						if r.End = r.Name + "z"; limited.Allows(r) != (origin.Allows(r) && own.Allows(r)) || limited.Administers("shop") {
							t.Errorf("principal %d within %d: %s", j, i, r)
						}
					}
				}
			}
		}
	}
}
