package access

import (
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
)

// AdminRole is the built-in role that allows everything in the scope of its binding.
const AdminRole = "admin"

// BuiltInRoles returns the roles that exist in every tenant.
func BuiltInRoles() []*pb.Role {
	all, read := []string{Wildcard}, []string{"get", "list", "watch"}
	notAccess := kindsWhere(func(t Thing) bool { return !guardsAccess(t) })
	data := kindsWhere(func(t Thing) bool {
		k, ok := t.(record.Kind)
		return ok && k >= record.FirstDataKind || t == KindLease
	})
	readers := []*pb.RoleRule{{Verbs: read, Kinds: notAccess}, {Verbs: []string{"discover"}, Kinds: []string{"bootstrap"}}}
	return []*pb.Role{
		{Name: AdminRole, Description: "Everything, including access control and the audit log.", Rules: []*pb.RoleRule{{Verbs: all, Kinds: all}}},
		{Name: "operator", Description: "Everything except access control and the audit log.", Rules: []*pb.RoleRule{{Verbs: all, Kinds: notAccess}}},
		{
			Name: "editor", Description: "Reads like a reader, writes services, instances, configuration, keys, leases, routes and policies, and writes and reveals secrets.",
			Rules: append([]*pb.RoleRule{{Verbs: all, Kinds: data}}, readers...),
		},
		{Name: "reader", Description: "Reads everything except the values of secrets, access control and the audit log.", Rules: readers},
		{
			Name: "proxy", Description: "Receives configuration over xDS and looks up services.",
			Rules: []*pb.RoleRule{{Verbs: []string{"discover"}, Kinds: []string{"xds", "bootstrap", "service"}}},
		},
		{Name: "authenticator", Description: "Runs `supercluster auth`: follows consumers and registers itself.", Rules: []*pb.RoleRule{
			{Verbs: []string{"discover"}, Kinds: []string{"consumer"}},
			{Verbs: []string{"put", "delete"}, Kinds: []string{"instance"}, Names: []string{AuthService + "/*"}},
		}},
		{
			Name: "publisher", Description: "Registers and deregisters instances, and sends their heartbeats.",
			Rules: []*pb.RoleRule{{Verbs: []string{"put", "delete", "heartbeat"}, Kinds: []string{"instance"}}},
		},
	}
}

func kindsWhere(selected func(Thing) bool) []string {
	var kinds []string
	for _, t := range grantable {
		if selected(t) {
			kinds = append(kinds, t.Name())
		}
	}
	return kinds
}

var builtIn = func() map[string]*RuleSet {
	sets := map[string]*RuleSet{}
	for _, role := range BuiltInRoles() {
		sets[role.GetName()] = CompileRules(role.GetRules(), "")
	}
	return sets
}()

var readerRules, proxyRules, authenticatorRules = builtIn["reader"], builtIn["proxy"], builtIn["authenticator"]

// BuiltInRules returns the rules of a built-in role, or nil if there is no such role.
func BuiltInRules(role string) *RuleSet { return builtIn[role] }
