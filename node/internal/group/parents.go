package group

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"supercluster/internal/base/lifecycle"
	"supercluster/internal/compat/vaultengines"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/rbac"
)

// A token or a database lease in the group can depend on a token of one region. The other members do not know that token, so its
// region ends the dependents when it ends. They outlive a region that has lost the token.

// parentsEvery is how often the leader looks for dependents of tokens that have expired, or whose revocation has not reached the group.
const parentsEvery = 5 * time.Second

// fate is what must happen to a dependent.
type fate uint8

const (
	stays fate = iota
	ends
	// follows is for a token that a restore has brought into a new history of the region.
	follows
	detaches
)

// parents are the tokens of this region.
type parents struct {
	*rbac.Policy
	origin  string
	exceeds func(accessor string) bool
}

func (h *Host) parents() parents {
	return parents{h.cfg.Views.View().Policy(), h.cfg.Data.Origin(), h.cfg.ExceedsParent}
}

// originOf returns the parent_region that a child of one of these tokens should have.
func (p parents) originOf(t *rbac.Token) string {
	if p.exceeds(t.Accessor) {
		return p.origin + rbac.ExceedsParent
	}
	return p.origin
}

// fateOf judges a dependent of a token, which may be nil.
func (p parents) fateOf(origin string, token *rbac.Token) fate {
	switch {
	case !p.IsOrigin(origin):
		return stays
	case token == nil && origin != p.origin:
		return detaches
	case token == nil || p.Ended(token, time.Now()):
		return ends
	case origin != p.origin:
		return follows
	}
	return stays
}

func (j job) watchRegionalTokens(ctx context.Context) {
	for lifecycle.Sleep(ctx, parentsEvery) {
		attempt, cancel := context.WithTimeout(ctx, stepWithin)
		if err := j.endDependents(attempt, j.ns); err != nil && ctx.Err() == nil {
			j.host.cfg.Log.Debug("cannot end the dependents of revoked tokens; retrying", "error", err)
		}
		cancel()
	}
}

// EndDependents ends what depends on the tokens that this region has revoked. If that fails, the leader does it later.
func (h *Host) EndDependents(ctx context.Context) {
	r := h.replica.Load()
	if r == nil || r.api.Load() == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	for ns := range r.current().namespaces {
		if err := r.endDependents(ctx, ns); err != nil {
			h.cfg.Log.Warn("the children and database leases of a revoked token stay valid in other regions until the group responds", "error", err)
			return
		}
	}
}

func (r *replica) endDependents(ctx context.Context, ns registry.NamespaceKey) error {
	if !r.serves(ns) {
		return nil
	}
	all := r.host.parents()
	space, err := r.engines.Local(ctx, ns)
	if err != nil {
		return err
	}
	before, holders := r.views.View(), map[string]bool{}
	if err := space.EditHolders(ctx, func(h *vaultengines.Holder) bool {
		if all.fateOf(h.Region, h.Token(all.Policy)) != stays {
			holders[h.Accessor] = true
		}
		return false
	}); err != nil || len(holders)+len(dependentsIn(before, all, ns)) == 0 {
		return err
	}
	// The region must have every token to which those records refer.
	if err := r.host.cfg.Data.Secrets.CatchUp(ctx); err != nil {
		return err
	}
	all = r.host.parents()
	edit := func(h *vaultengines.Holder) bool { return holders[h.Accessor] && all.editHolder(h) }
	return errors.Join(r.editTokens(ctx, all, dependentsIn(before, all, ns)), space.EditHolders(ctx, edit))
}

func (p parents) editHolder(h *vaultengines.Holder) (changed bool) {
	switch p.fateOf(h.Region, h.Token(p.Policy)) {
	case stays:
		return false
	case ends:
		h.Until = time.Unix(1, 0)
	case follows:
		h.Region = p.origin
	case detaches:
		h.Accessor, h.Region = "", ""
	}
	return true
}

// dependentsIn lists the tokens of a namespace that must change.
func dependentsIn(v *registry.View, all parents, ns registry.NamespaceKey) (due []*rbac.Token) {
	tenant, namespace, _ := v.NamespaceIDs(ns.Tenant, ns.Namespace)
	for t := range v.Policy().Granted(rbac.RealmName(tenant, namespace, "vault")) {
		origin := t.GetGrant().GetParentRegion()
		if all.IsOrigin(origin) && (all.fateOfToken(t) != stays || origin != all.originOf(t)) {
			due = append(due, t)
		}
	}
	return due
}

func (p parents) fateOfToken(t *rbac.Token) fate {
	parent, _ := p.Token(t.GetGrant().GetParent())
	return p.fateOf(strings.TrimSuffix(t.GetGrant().GetParentRegion(), rbac.ExceedsParent), parent)
}

func (r *replica) editTokens(ctx context.Context, all parents, due []*rbac.Token) error {
	for batch := range slices.Chunk(due, record.MaxOps/2) {
		txn := rbac.NewTxn()
		txn.Writer = writer("federation")
		for _, old := range batch {
			t := *old
			t.StoredToken = proto.CloneOf(old.StoredToken)
			switch t.Grant.ParentRegion = all.originOf(old); all.fateOfToken(old) {
			case ends:
				rbac.RemoveToken(txn, old)
				continue
			case detaches:
				t.Grant.Parent, t.Grant.ParentRegion = "", ""
			}
			if err := rbac.PutGranted(txn, &t); err != nil {
				return err
			}
		}
		result, err := r.store.Propose(ctx, record.Op{Type: record.OpTxn, Txn: txn})
		if err != nil {
			return err
		}
		r.spread(ctx, record.Positions{System: result.Revision})
	}
	return nil
}
