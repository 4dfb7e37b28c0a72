package group

import (
	"cmp"
	"fmt"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/peering"
	"supercluster/region/record"
	"supercluster/region/roster"
	"supercluster/region/state"
	"supercluster/registry"
)

// Status describes the group as this server sees it. It is nil if the region hosts none.
func (h *Host) Status() *pb.GroupStatus {
	doc := h.chosen()
	if doc == nil {
		return nil
	}
	out, byID := &pb.GroupStatus{Name: doc.GetName(), Id: doc.GetId()}, map[string]*pb.GroupMember{}
	g := doc.GetGroup()
	for _, id := range peering.HostsOf(g) {
		byID[id] = &pb.GroupMember{Region: h.name(id), RegionId: id, Witness: id == g.GetWitness()}
		if slices.Contains(g.GetJoining(), id) {
			byID[id].Change = string(roster.Joining)
		} else if slices.Contains(g.GetLeaving(), id) {
			byID[id].Change = string(roster.Leaving)
		}
		out.Members = append(out.Members, byID[id])
	}
	slices.SortFunc(out.Members, func(a, b *pb.GroupMember) int { return cmp.Compare(a.GetRegion(), b.GetRegion()) })
	if _, err := h.serving(); err != nil {
		out.ReplicaError = err.Error()
	}
	r := h.replica.Load()
	if r == nil {
		return out
	}
	for _, n := range r.store.Nodes() {
		if node, zone := roster.SplitZone(n.Name); byID[zone] != nil {
			byID[zone].Replicas = append(byID[zone].Replicas, &pb.GroupReplica{Node: node, Role: string(n.Role), Alive: n.Alive, Leader: n.Leader})
		}
	}
	all := r.current()
	out.Waiting = r.pending(g)
	out.Available = out.GetReplicaError() == "" && r.store.Leaderless() == 0
	out.SurvivesLoss, out.Preferred = out.GetAvailable() && r.store.SurvivesLoss(), byID[all.preferred].GetRegion()
	for ns, s := range all.namespaces {
		if s.State != stateOff {
			out.Namespaces = append(out.Namespaces, &pb.SurvivingNamespace{
				Tenant: ns.Tenant, Namespace: ns.Namespace, State: s.State, Waiting: s.Waiting,
			})
		}
	}
	slices.SortFunc(out.Namespaces, func(a, b *pb.SurvivingNamespace) int {
		return cmp.Or(cmp.Compare(a.GetTenant(), b.GetTenant()), cmp.Compare(a.GetNamespace(), b.GetNamespace()))
	})
	return out
}

// Problems lists what threatens the surviving namespaces.
func (h *Host) Problems() (all []*pb.FederationProblem) {
	all = h.keptProblems()
	doc := h.chosen()
	if doc == nil || !h.inUse(doc) {
		return all
	}
	status := h.Status()
	add := func(code, region, format string, args ...any) {
		all = append(all, &pb.FederationProblem{
			Code: code, Region: region, Summary: fmt.Sprintf(format, args...), Command: "supercluster federation status",
		})
	}
	switch weak := weakest(status); {
	case !status.GetAvailable():
		add("survival-no-majority", "", "this server cannot write to the surviving namespaces: %s",
			cmp.Or(status.GetReplicaError(), "it does not reach a majority of the group's voters"))
	case !status.GetSurvivesLoss() && weak != "":
		add("survival-degraded", weak, "voters of the group in region %s are missing, so the loss of another region would stop "+
			"the writes of the surviving namespaces", weak)
	case !status.GetSurvivesLoss():
		add("survival-degraded", "", "the voters of the group are changing, so the loss of a region could stop the writes of the "+
			"surviving namespaces")
	}
	if r := h.replica.Load(); r != nil && status.GetAvailable() && r.fenced() {
		add("survival-fenced", "", "the restored group waits for its regions to return newer records; until then, the surviving "+
			"namespaces accept only keys, leases and locks")
		all[len(all)-1].Command = "supercluster region unfence --group --dry-run"
	}
	if r := h.replica.Load(); r != nil && status.GetAvailable() && registry.HoldsKeys(r.members(), h.self) && r.ring.LocksData() {
		add("survival-sealed", "", "this server cannot decrypt the secrets of the surviving namespaces: %s", errLostRoot.Text())
	}
	if r := h.replica.Load(); r != nil && status.GetAvailable() {
		all = append(all, r.forgottenProblems()...)
	}
	if status.GetWaiting() != "" {
		add("survival-waiting", "", "the members of the group are changing: %s", status.GetWaiting())
	}
	for _, ns := range status.GetNamespaces() {
		if ns.GetWaiting() != "" {
			add("survival-waiting", "", "namespace %s/%s is %s: %s", ns.GetTenant(), ns.GetNamespace(), ns.GetState(), ns.GetWaiting())
		}
	}
	return all
}

// fenced reports whether the group is known to be fenced.
func (r *replica) fenced() (fenced bool) {
	_ = state.Read(r.store, func(rows state.Reader) error {
		row, _, err := state.ReadFederation(rows)
		fenced = row.Fence != record.FenceNone
		return err
	})
	return fenced
}

// weakest returns a region that has no voter, or one that does not respond.
func weakest(status *pb.GroupStatus) string {
	for _, m := range status.GetMembers() {
		if total, alive := countVoters(m); total == 0 || alive < total {
			return m.GetRegion()
		}
	}
	return ""
}
