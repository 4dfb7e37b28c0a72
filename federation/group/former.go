package group

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/noderpc"
	"supercluster/registry"
)

// A region that has left the group remains the home of its tokens, roles and bindings. It has no replica, so it calls the group
// about them and about their dependents. A region cannot be sure that it never was a member, so all outside a changed group do.

// claimsPage is the size in bytes at which a response takes no further claims.
const claimsPage = 128 << 10

// mayHaveLeft reports whether a region is outside a group whose members have changed. The document may be nil.
func (h *Host) mayHaveLeft(doc *pb.Region) bool {
	return doc != nil && h.latestMembers(doc).GetVersion() > 0 && !slices.Contains(h.latestMembers(doc).GetMembers(), h.self)
}

// leftGroup returns the group that may still have shared access of this region in a tenant, or nil.
func (h *Host) leftGroup(tenant string) *pb.Region {
	view, homes := h.cfg.Views.View(), h.cfg.Federation.Homes()
	id, namespace, ok := view.NamespaceIDs(tenant, registry.DefaultNamespace)
	if !ok || !view.PeersWithGroup() {
		return nil
	}
	home := h.groupDocument(homes.Home(id, namespace, "").Region)
	peers, _ := homes.List()
	for _, p := range peers {
		if group := p.Doc.GetId(); p.Doc.GetGroup() != nil && (home == nil || home.GetId() == group) &&
			h.joined(group, tenant) && h.mayHaveLeft(p.Doc) {
			return p.Doc
		}
	}
	return nil
}

// MayHaveLeft implements sharedaccess.Group.
func (h *Host) MayHaveLeft(tenant string) bool { return h.leftGroup(tenant) != nil }

// AskAboutAccess implements sharedaccess.Group.
func (h *Host) AskAboutAccess(ctx context.Context, tenant string, call []byte) ([]byte, error) {
	doc := h.leftGroup(tenant)
	if doc == nil {
		return nil, fault.New(fault.Unavailable, "the members of the group have just changed")
	}
	return h.askAsFormer(ctx, doc, question{Tenant: tenant, Access: call})
}

// askAsFormer sends a question through the leader of this region, which has the link to the group.
func (h *Host) askAsFormer(ctx context.Context, group *pb.Region, q question) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	payload, err := json.Marshal(q)
	leader, id := h.cfg.Region.Leader(), idOf(group.GetId())
	if err != nil || leader == "" {
		return nil, cmp.Or[error](err, fault.New(fault.Unavailable, "this region has no leader"))
	}
	return h.cfg.Region.Call(ctx, leader, noderpc.GroupAccess, append(id[:], payload...))
}

// HandleFormer passes the question of another server of this region on to a group.
func (h *Host) HandleFormer(ctx context.Context, _ string, payload []byte) ([]byte, error) {
	var q question
	var group [16]byte
	if payload = payload[copy(group[:], payload):]; json.Unmarshal(payload, &q) != nil {
		return nil, fault.New(fault.Invalid, "a question for the group is malformed")
	}
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	tenant, _ := h.cfg.Views.View().Tenant(q.Tenant)
	return h.cfg.Federation.AskAboutSurvival(ctx, group, tenant.GetId(), payload)
}

// dependentsCall delivers verdicts. Without any, it asks for the claims that sort after a key.
type dependentsCall struct {
	After    string    `json:"after,omitempty"`
	Verdicts []verdict `json:"verdicts,omitempty"`
}

type dependentsAnswer struct {
	Claims []claim `json:"claims,omitempty"`
	More   bool    `json:"more,omitempty"`
}

// answerFormer answers a question with Access or Dependents. The replica has all commits.
func (r *replica) answerFormer(ctx context.Context, from [16]byte, ns registry.NamespaceKey, q question) ([]byte, error) {
	switch region := idText(from); {
	case slices.Contains(r.members().GetMembers(), region):
		return nil, fault.New(fault.Unavailable, "region %s is a member of the group, and has not learned that yet", r.host.name(region))
	case q.Access != nil:
		return r.host.access.AnswerFormer(ctx, from, ns.Tenant, q.Access)
	case r.api.Load() == nil || !r.serves(ns):
		return nil, fault.New(fault.Unavailable, "the group does not serve namespace %q at the moment", ns.Namespace)
	case len(q.Dependents.Verdicts) > 0:
		if slices.ContainsFunc(q.Dependents.Verdicts, func(v verdict) bool {
			return !strings.HasPrefix(v.Region, region+"/") || v.Becomes != "" && !strings.HasPrefix(v.Becomes, region+"/")
		}) {
			return nil, fault.New(fault.Denied, "a region can decide only on the dependents of its own tokens")
		}
		return []byte("{}"), r.carryOut(ctx, ns, q.Dependents.Verdicts)
	default:
		return r.claimsOn(ctx, ns, region, q.Dependents.After)
	}
}

func (r *replica) claimsOn(ctx context.Context, ns registry.NamespaceKey, region, after string) ([]byte, error) {
	all, err := r.dependences(ctx, ns)
	if err != nil {
		return nil, err
	}
	byKey := map[string]dependence{}
	for d := range all {
		if strings.HasPrefix(d.Region, region+"/") && d.key() > after {
			byKey[d.key()] = d
		}
	}
	answer, size := dependentsAnswer{}, 0
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		if answer.More = size >= claimsPage; answer.More {
			break
		}
		c, err := r.claimOf(ns, byKey[key])
		if err != nil {
			return nil, err
		}
		answer.Claims, size = append(answer.Claims, c), size+len(key)+len(c.Demand)
	}
	return json.Marshal(answer)
}

// outsideKey identifies a namespace for as long as its group has the same members.
type outsideKey struct {
	ns      registry.NamespaceKey
	members uint64
}

// endFormerDependents is endDependents for the groups that this region has left. With once, it skips those that have responded before.
func (h *Host) endFormerDependents(ctx context.Context, once bool) error {
	groups, err := h.heldByGroups()
	for ns, doc := range groups {
		key := outsideKey{ns, h.latestMembers(doc).GetVersion()}
		if has, known := h.hasDependents.Load(key); !h.mayHaveLeft(doc) || known && (once || has == false) {
			continue
		}
		has, failed := h.judgeClaims(ctx, doc, ns)
		err = errors.Join(err, failed)
		if failed == nil {
			h.hasDependents.Store(key, has || !h.hasLeft(doc.GetId()))
		}
	}
	return err
}

// heldByGroups returns the namespaces whose home is a group, each with that group.
func (h *Host) heldByGroups() (map[registry.NamespaceKey]*pb.Region, error) {
	view, groups := h.cfg.Views.View(), map[registry.NamespaceKey]*pb.Region{}
	if !view.PeersWithGroup() {
		return nil, nil
	}
	holds, err := holdsIn(h.cfg.Region)
	for _, hold := range holds {
		ns, exists := view.NamespaceNamed(hold.Tenant, hold.Namespace)
		if doc := h.groupDocument(h.cfg.Federation.Homes().Home(hold.Tenant, hold.Namespace, "").Region); exists && doc != nil {
			groups[ns] = doc
		}
	}
	return groups, err
}

// judgeClaims sends a group the verdicts on the dependents of this region's tokens, and reports whether there are any dependents.
func (h *Host) judgeClaims(ctx context.Context, group *pb.Region, ns registry.NamespaceKey) (has bool, err error) {
	ask := func(call dependentsCall) (answer dependentsAnswer, err error) {
		payload, err := h.askAsFormer(ctx, group, question{Tenant: ns.Tenant, Namespace: ns.Namespace, Dependents: &call})
		if err == nil {
			err = json.Unmarshal(payload, &answer)
		}
		return answer, err
	}
	for after := ""; ; has = true {
		answer, err := ask(dependentsCall{After: after})
		if err != nil || len(answer.Claims) == 0 {
			return has, err
		}
		verdicts, err := h.judge(ctx, ns, answer.Claims, nil)
		if err == nil && len(verdicts) > 0 {
			_, err = ask(dependentsCall{Verdicts: verdicts})
		}
		if err != nil || !answer.More {
			return true, err
		}
		after = answer.Claims[len(answer.Claims)-1].key()
	}
}

// watchFormerDependents runs on every server, so that a revocation need not call a group in which nothing depends on this region.
func (h *Host) watchFormerDependents(ctx context.Context) {
	h.watchParents(ctx, nil, func(ctx context.Context) error {
		leads, _ := h.cfg.Region.Leads()
		return h.endFormerDependents(ctx, !leads)
	})
}
