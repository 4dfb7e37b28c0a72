package placement

import (
	"fmt"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/region/state"
)

// RetentionProblems reports the retained records of each namespace and region.
func (tb *Table) RetentionProblems(r state.Reader) (all []*pb.FederationProblem, err error) {
	type group struct{ tenant, namespace, alias uint32 }
	var groups []group
	counts := map[group]int{}
	if err := state.EachRetained(r, func(k record.Key, mark *record.Retention) error {
		g := group{k.Tenant, k.Namespace, mark.Alias}
		if counts[g]++; counts[g] == 1 {
			groups = append(groups, g)
		}
		return nil
	}); err != nil {
		return nil, err
	}
	regions, err := state.Regions(r)
	if err != nil {
		return nil, err
	}
	for _, g := range groups {
		flags, err := namespaceFlags(r, g.tenant, g.namespace)
		if err != nil {
			return nil, err
		}
		name := tb.peers.Name(regions[g.alias-1].ID)
		all = append(all, &pb.FederationProblem{
			Code: "retained-records", Region: name, Command: "supercluster federation retained" + flags,
			Summary: fmt.Sprintf("retained records: %d from region %s. They stay in force without updates until they are adopted, replaced or discarded", counts[g], name),
		})
	}
	return all, nil
}

// RemovedHomeProblems reports the placements whose home is no longer a peer.
func (tb *Table) RemovedHomeProblems(r state.Reader) (all []*pb.FederationProblem, err error) {
	regions, err := state.Regions(r)
	if err != nil {
		return nil, err
	}
	adopter := "REGION" // a group cannot adopt
	if len(regions) > 0 && tb.peers.OwnGroup() == nil {
		adopter = tb.peers.Name(regions[0].ID)
	}
	err = state.EachFederated(r, func(tenant, namespace uint32, ns *record.FederatedNamespace) error {
		for _, p := range ns.Placements {
			if !regions[p.Home-1].Removed {
				continue
			}
			what, command := "namespace "+ns.Namespace, "namespace federate "+ns.Namespace
			flags, err := tenantFlag(r, tenant)
			if p.Prefix != "" {
				what, command = fmt.Sprintf("prefix %q in %s", p.Prefix, what), "placement put "+shellArgument(p.Prefix)
				flags, err = namespaceFlags(r, tenant, namespace)
			}
			if err != nil {
				return err
			}
			name := tb.peers.Name(regions[p.Home-1].ID)
			all = append(all, &pb.FederationProblem{
				Code: "home-removed", Region: name,
				Summary: fmt.Sprintf("the home of %s is region %s, which is no longer a peer, so its records cannot be written. "+
					"Adopt them in one region, and specify that region as the home everywhere", what, name),
				Command: fmt.Sprintf("supercluster %s --home %s --adopt%s", command, adopter, flags),
			})
		}
		return nil
	})
	return all, err
}

// tenantFlag returns the flag that selects a tenant, after a space. It is empty for the default.
func tenantFlag(r state.Reader, tenant uint32) (flag string, err error) {
	err = state.EachHead(r, record.Range{Kind: record.KindTenant}, func(rec *record.Record) error {
		if rec.Attributes.Flags == uint64(tenant) && rec.Key.Name != state.DefaultName {
			flag = " -t " + rec.Key.Name
		}
		return nil
	})
	return flag, err
}

// namespaceFlags is tenantFlag for a federated namespace.
func namespaceFlags(r state.Reader, tenant, namespace uint32) (string, error) {
	flags, err := tenantFlag(r, tenant)
	if err != nil {
		return "", err
	}
	ns, found, err := state.ReadFederated(r, tenant, namespace)
	if found && ns.Namespace != state.DefaultName {
		flags += " -n " + ns.Namespace
	}
	return flags, err
}
