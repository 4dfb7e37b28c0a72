package group

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/vault/vaultengines"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/live"
	"supercluster/registry/rbac"
)

// A token or a database lease in the group can depend on a token of one region. That region ends the dependents when the token
// ends, and notes which of them exceed it. Any member ends those of a shared token. The others outlive a region that has lost the token.

const (
	// parentsEvery is how often the leader looks for dependents of tokens that have expired, or whose revocation has not reached the group.
	parentsEvery = 5 * time.Second
	// parentsPoll is how soon it does that after a change of access control.
	parentsPoll = 200 * time.Millisecond
)

// dependence is all that decides the fate of a token or a lease. Many of them can have the same.
type dependence struct {
	// Region is the parent_region of a token, or the region of a lease's holder.
	Region   string `json:"region"`
	Accessor string `json:"accessor"`
	// Policies are those of a token, one in each line.
	Policies string `json:"policies,omitempty"`
	// Lease is set for a lease. Origin and Tenant are then those of its holder.
	Lease  bool   `json:"lease,omitempty"`
	Origin string `json:"origin,omitempty"`
	Tenant string `json:"tenant,omitempty"`
}

func ofToken(t *rbac.Token) dependence {
	g := t.GetGrant()
	return dependence{Region: g.GetParentRegion(), Accessor: g.GetParent(), Policies: strings.Join(g.GetPolicies(), "\n")}
}

func ofHolder(h *vaultengines.Holder) dependence {
	return dependence{Region: h.Region, Accessor: h.Accessor, Lease: true, Origin: h.Origin, Tenant: h.Tenant}
}

func (d dependence) key() string { return fmt.Sprint(d) }

// claim is a dependence with what its policies require of the parent.
type claim struct {
	dependence
	Demand json.RawMessage `json:"demand,omitempty"`
}

// verdict ends dependents, or gives them another Region. An empty one makes them independent.
type verdict struct {
	dependence
	Ends    bool   `json:"ends,omitempty"`
	Becomes string `json:"becomes,omitempty"`
}

// parents are the tokens that this region knows.
type parents struct {
	*rbac.Policy
	host   *Host
	ns     registry.NamespaceKey
	origin string
	// group is the view of the group, or nil outside it.
	group   *registry.View
	revoked func() map[[2]string]bool
}

// judge returns the verdicts that change something.
func (h *Host) judge(ctx context.Context, ns registry.NamespaceKey, claims []claim, group *registry.View) ([]verdict, error) {
	for latest := false; ; latest = true {
		policy := h.cfg.Views.View().Policy()
		all, verdicts := parents{policy, h, ns, h.cfg.Data.Origin(), group, sync.OnceValue(policy.RevokedInGroup)}, []verdict(nil)
		for _, c := range claims {
			v, err := all.verdictOn(ctx, c)
			if err != nil {
				return nil, err
			} else if v.Ends || v.Becomes != v.Region {
				verdicts = append(verdicts, v)
			}
		}
		if latest || len(verdicts) == 0 {
			return verdicts, nil
		}
		// The region must have every token to which the claims refer.
		if err := h.cfg.Data.Secrets.CatchUp(ctx); err != nil {
			return nil, err
		}
	}
}

func (p parents) verdictOn(ctx context.Context, c claim) (v verdict, err error) {
	a := rbac.AncestryOf(c.Region)
	root, shared := a.Root(c.Accessor), a.Shared != ""
	token, _ := p.Token(c.Accessor)
	if c.Lease {
		holder := vaultengines.Holder{Accessor: c.Accessor, Origin: c.Origin, Tenant: c.Tenant}
		token, shared, root.Origin = holder.Token(p.Policy), c.Origin != "", cmp.Or(c.Origin, root.GetOrigin())
	}
	tenant, _ := p.TenantID(p.ns.Tenant)
	switch v = (verdict{dependence: c.dependence, Becomes: c.Region}); {
	case p.hasEnded(root, shared):
		v.Ends = true
	case !p.IsOrigin(a.Origin), !c.Lease && root.GetAccessor() == c.Accessor && p.Superseded(tenant, root):
	case token == nil && a.Origin != p.origin: // the region has lost the token. It recovers a shared one
		if !shared {
			v.Ends, v.Becomes = a.Cover == rbac.ExceedsParent, ""
		}
	case token == nil || p.Ended(token, time.Now()):
		v.Ends = true
	case c.Lease:
		v.Becomes = p.origin
	default:
		a, err = p.host.cfg.Ancestry(ctx, p.ns, p.Policy, token, c.Demand)
		a.Origin = p.origin
		v.Becomes = a.String()
	}
	return v, err
}

// hasEnded reports whether a token was revoked in the group, or is a shared one that has ended with the removal of its origin.
func (p parents) hasEnded(id *pb.SharedToken, shared bool) bool {
	if p.group == nil || p.FindShared(id) != nil {
		return false
	}
	_, known := p.group.RegionNamed(id.GetOrigin())
	_, peer := p.host.cfg.Views.View().RegionNamed(id.GetOrigin())
	return p.revoked()[[2]string{id.GetOrigin(), id.GetAccessor()}] || shared && !known && !peer && !p.IsAdopted(id)
}

func (j job) watchRegionalTokens(ctx context.Context) {
	j.host.watchParents(ctx, j.views, func(ctx context.Context) error { return j.endDependents(ctx, j.ns) })
}

// watchParents calls review regularly, and after each change of this region's access control, or of the policies in a group.
// That may be nil.
func (h *Host) watchParents(ctx context.Context, group *live.Runner, review func(context.Context) error) {
	var region, policies *rbac.Policy
	var due time.Time
	for pause := parentsPoll; lifecycle.Sleep(ctx, pause); {
		here, began := h.cfg.Views.View().Policy(), time.Now()
		there := cmp.Or(group, h.cfg.Views).View().Policy()
		pause = parentsPoll
		if !h.cfg.Views.View().PeersWithGroup() {
			pause = parentsEvery
			continue
		} else if began.Before(due) && here.SameRules(region) && there.SameSettings(policies) {
			continue
		}
		attempt, cancel := context.WithTimeout(ctx, stepWithin)
		if err := review(attempt); err != nil && ctx.Err() == nil {
			h.cfg.Log.Debug("cannot end the dependents of revoked tokens; retrying", "error", err)
		}
		cancel()
		region, policies, due = here, there, began.Add(parentsEvery)
		pause += min(4*time.Since(began), time.Second) // many dependents must not occupy a core
	}
}

// EndDependents ends what depends on the tokens that this region has revoked. If that fails, the leader does it later.
func (h *Host) EndDependents(ctx context.Context) error {
	limit := askWithin
	if deadline, ok := ctx.Deadline(); ok { // the caller must still get its response
		limit = min(limit, time.Until(deadline)/2)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	err := errors.Join(h.endHostedDependents(ctx), h.endFormerDependents(ctx, false))
	if err != nil {
		h.cfg.Log.Warn("the children and database leases of a revoked token stay valid in other regions until the group responds", "error", err)
	}
	return err
}

func (h *Host) endHostedDependents(ctx context.Context) error {
	r := h.replica.Load()
	if r == nil || r.api.Load() == nil {
		groups, err := h.heldByGroups()
		for _, doc := range groups {
			if slices.Contains(h.latestMembers(doc).GetMembers(), h.self) {
				_, err = h.serving()
			}
		}
		return err
	}
	for ns := range r.current().namespaces {
		if err := r.endDependents(ctx, ns); err != nil {
			return err
		}
	}
	return nil
}

func (r *replica) endDependents(ctx context.Context, ns registry.NamespaceKey) error {
	if !r.serves(ns) {
		return nil
	}
	all, err := r.dependences(ctx, ns)
	if err != nil {
		return err
	}
	var claims []claim
	for d := range all {
		c := claim{dependence: d}
		if strings.HasPrefix(d.Region, r.host.self+"/") {
			if c, err = r.claimOf(ns, d); err != nil {
				return err
			}
		}
		claims = append(claims, c)
	}
	verdicts, err := r.host.judge(ctx, ns, claims, r.views.View())
	if err != nil || len(verdicts) == 0 {
		return err
	}
	return r.carryOut(ctx, ns, verdicts)
}

func (r *replica) claimOf(ns registry.NamespaceKey, d dependence) (c claim, err error) {
	c.dependence = d
	if api := r.api.Load(); api == nil {
		err = errStopping
	} else if !d.Lease {
		c.Demand, err = api.VaultDemand(ns, strings.Split(d.Policies, "\n"))
	}
	return c, err
}

// dependents lists the tokens of a namespace whose parents are in a region.
func (r *replica) dependents(ns registry.NamespaceKey) (all []*rbac.Token) {
	v := r.views.View()
	tenant, namespace, _ := v.NamespaceIDs(ns.Tenant, ns.Namespace)
	for t := range v.Policy().Granted(rbac.RealmName(tenant, namespace, "vault")) {
		if t.GetGrant().GetParentRegion() != "" {
			all = append(all, t)
		}
	}
	return all
}

func (r *replica) dependences(ctx context.Context, ns registry.NamespaceKey) (map[dependence]bool, error) {
	all := map[dependence]bool{}
	for _, t := range r.dependents(ns) {
		all[ofToken(t)] = true
	}
	space, err := r.engines.Local(ctx, ns)
	if err != nil {
		return nil, err
	}
	return all, space.EditHolders(ctx, func(h *vaultengines.Holder) bool {
		if h.Region != "" {
			all[ofHolder(h)] = true
		}
		return false
	})
}

func (r *replica) carryOut(ctx context.Context, ns registry.NamespaceKey, verdicts []verdict) error {
	all := map[dependence]verdict{}
	for _, v := range verdicts {
		all[v.dependence] = v
	}
	space, err := r.engines.Local(ctx, ns)
	if err != nil {
		return err
	}
	return errors.Join(r.editTokens(ctx, ns, all), space.EditHolders(ctx, func(h *vaultengines.Holder) bool {
		v, found := all[ofHolder(h)]
		switch {
		case !found:
		case v.Ends:
			h.Until = time.Unix(1, 0)
		case v.Becomes == "":
			h.Accessor, h.Region = "", ""
		default:
			h.Region = v.Becomes
		}
		return found
	}))
}

func (r *replica) editTokens(ctx context.Context, ns registry.NamespaceKey, all map[dependence]verdict) error {
	due := slices.DeleteFunc(r.dependents(ns), func(t *rbac.Token) bool { return all[ofToken(t)] == verdict{} })
	ends := func(t *rbac.Token) bool { return all[ofToken(t)].Ends }
	// An edit fails if the token has changed, which must not keep others from ending.
	for _, part := range [][]*rbac.Token{
		slices.DeleteFunc(slices.Clone(due), func(t *rbac.Token) bool { return !ends(t) }), slices.DeleteFunc(due, ends),
	} {
		for batch := range slices.Chunk(part, record.MaxOps/2) {
			txn := rbac.NewTxn()
			txn.Writer = writer("federation")
			for _, t := range batch {
				if err := all[ofToken(t)].addTo(txn, *t); err != nil {
					return err
				}
			}
			result, err := r.store.Propose(ctx, record.Op{Type: record.OpTxn, Txn: txn})
			if err != nil {
				return err
			}
			r.spread(ctx, record.Positions{System: result.Revision})
		}
	}
	return nil
}

func (v verdict) addTo(txn *record.Txn, t rbac.Token) error {
	if v.Ends {
		rbac.RemoveToken(txn, &t)
		return nil
	}
	t.StoredToken = proto.CloneOf(t.StoredToken)
	t.Grant.ParentRegion = v.Becomes
	if v.Becomes == "" {
		t.Grant.Parent = ""
	}
	return rbac.PutGranted(txn, &t)
}
