package access

import pb "supercluster/api/gen/supercluster/v1"

// ServicePrefix precedes the name of a service in two places: in the role that Binding.services
// grants, and in the name of the kind xds that stands for the sidecars and gRPC clients of that service.
const ServicePrefix = "service:"

// ServiceRules returns the permissions that a workload needs to run as a service.
func ServiceRules(service string) *RuleSet {
	// Every server holds these rules for every service, so equal parts are shared. Each slot has one permission.
	set := compileService(service)
	set.slots = serviceSlots
	for i, p := range set.permissions[1:] {
		if before := set.permissions[i]; p.name == before.name && p.match == before.match {
			set.table[p.slot] = set.table[before.slot]
		}
	}
	return set
}

// serviceSlots are the same for all services.
var serviceSlots = compileService("any").slots

func compileService(service string) *RuleSet {
	return CompileRules([]*pb.RoleRule{
		{Verbs: []string{"assume"}, Kinds: []string{"workload"}, Names: []string{service}},
		{Verbs: []string{"discover"}, Kinds: []string{"xds"}, Names: []string{ServicePrefix + service}},
		{Verbs: []string{"discover"}, Kinds: []string{"bootstrap", "service"}},
		{Verbs: []string{"put", "delete", "heartbeat"}, Kinds: []string{"instance"}, Names: []string{service + "/" + Wildcard}},
	}, "")
}
