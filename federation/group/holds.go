package group

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"supercluster/federation"
	"supercluster/federation/transfer"
	"supercluster/internal/base/fault"
	"supercluster/region"
	"supercluster/region/noderpc"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
)

// question is what a region or a group asks a member of a tenant about one namespace. With an epoch, it asks for a hold.
type question struct {
	// Tenant is the name that the tenant has for the asker.
	Tenant    string `json:"tenant"`
	Namespace string `json:"namespace"`
	Epoch     uint64 `json:"epoch,omitempty"`
	// Federated is set if the asking region federates the namespace already.
	Federated bool `json:"federated,omitempty"`
	// Stored is set if the group has the data of the namespace, and Source if some of that comes from the region that is asked.
	Stored bool `json:"stored,omitempty"`
	Source bool `json:"source,omitempty"`
	// Home is the epoch of the placement, if that has the group as the home.
	Home uint64 `json:"home,omitempty"`
	// Follows is set by a region that begins or ceases to reject the namespace in favor of the one that is asked.
	Follows *bool `json:"follows,omitempty"`
	// Commits are the last ones of a replica that a former member is about to delete, and History is the number of its history.
	Commits []region.LastCommit `json:"commits,omitempty"`
	History int64               `json:"history,omitempty"`
	// Access and Dependents are the calls of a former member. They have their own answers.
	Access     json.RawMessage `json:"access,omitempty"`
	Dependents *dependentsCall `json:"dependents,omitempty"`
}

// report is the answer to a question.
type report struct {
	// Revision is the data revision of a region or a group.
	Revision uint64 `json:"revision,omitempty"`
	// Obstacle says why a region cannot hold the namespace.
	Obstacle string `json:"obstacle,omitempty"`
	// Refusing lists its servers without federation.host-group.
	Refusing []string `json:"refusing,omitempty"`
	// Hosts is the ID of the group that it hosts, if that is in use.
	Hosts string `json:"hosts,omitempty"`
	// Data is what the region has of the namespace, and HasKey whether it can encrypt secrets.
	Data   transfer.Survey `json:"data,omitzero"`
	HasKey bool            `json:"has_key,omitempty"`
	// Mirrored is set if it has only a copy of the certificates and of the metadata of the secrets.
	Mirrored bool `json:"mirrored,omitempty"`
	// Returned is set by a region to which the namespace has moved after the backup from which the group was restored.
	Returned bool `json:"returned,omitempty"`
	// Needed is set by a group that stores the namespace, or may be about to.
	Needed bool `json:"needed,omitempty"`
	// Lacks is set by a group that has lost one of the commits of the question.
	Lacks bool `json:"lacks,omitempty"`
	// MovedTo is the ID of the region to which a group has given the data back.
	MovedTo string `json:"moved_to,omitempty"`
	// Return identifies that change, for a region that is expected to record it. Settles is set by such a region.
	Return  uint64 `json:"return,omitempty"`
	Settles bool   `json:"settles,omitempty"`

	// left is the time of the last move out of a group that the asker knew before it asked.
	left int64
}

func ask(ctx context.Context, f *federation.Federation, peer [16]byte, tenant uint32, q question) (answer report, err error) {
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	payload, _ := json.Marshal(q) // a string and a number
	if payload, err = f.AskAboutSurvival(ctx, peer, tenant, payload); err != nil {
		return answer, err
	}
	return answer, json.Unmarshal(payload, &answer)
}

// membersOf lists the peers with which a tenant is shared, apart from groups.
func membersOf(f *federation.Federation, tenant uint32) (all [][16]byte) {
	peers, _ := f.Homes().List()
	for _, p := range peers {
		if p.Doc.GetGroup() == nil && f.SharedWith(p.ID, tenant) {
			all = append(all, p.ID)
		}
	}
	return all
}

// Answer answers the question of a member of a tenant.
func (h *Host) Answer(ctx context.Context, from [16]byte, tenant uint32, payload []byte) ([]byte, error) {
	var q question
	if json.Unmarshal(payload, &q) != nil {
		return nil, fault.New(fault.Invalid, "a question about a namespace is malformed")
	}
	answer, err := h.answer(ctx, from, tenant, q)
	if err != nil {
		return nil, err
	}
	return json.Marshal(answer)
}

func (h *Host) answer(ctx context.Context, from [16]byte, tenant uint32, q question) (answer report, err error) {
	at, err := h.cfg.Region.Linearize(ctx)
	if err == nil {
		err = h.cfg.Views.Wait(ctx, at)
	}
	if err != nil {
		return answer, err
	}
	name, _ := h.cfg.Views.View().TenantName(tenant)
	_, namespace, ok := h.cfg.Views.View().NamespaceIDs(name, q.Namespace)
	in := registry.NamespaceOf(name, q.Namespace)
	if q.Follows != nil {
		return answer, h.noteFollower(ctx, from, in, *q.Follows)
	}
	movable := cmp.Or(checkRollouts(h.cfg.Views.View(), in), checkGateways(h.cfg.Views.View(), in), h.checkLinks(tenant))
	switch federated := ok && h.cfg.Federation.Homes().Federated(tenant, namespace); {
	case name != q.Tenant: // keys are found by name, so they would be those of another tenant
		answer.Obstacle = fmt.Sprintf("tenant %q has the name %q, and a group requires the same name in all regions", q.Tenant, name)
	case !federated && (q.Epoch != 0 || q.Federated):
		return answer, waiting("region %s does not federate namespace %q yet; if it has its own namespace of that name, "+
			"run `supercluster namespace federate` there", h.name(h.self), q.Namespace)
	case ok && !federated && from != idOf(h.self):
		answer.Obstacle = "a namespace of that name exists and is not federated; run `supercluster namespace federate` in both regions first"
	case movable != nil:
		err = movable
	case q.Stored && h.hasLeftGroup(in, q.Home):
		answer.Returned, err = h.hasData(in)
	case q.Epoch != 0:
		answer.Settles = h.cfg.Region.Status().FeatureLevel >= record.LevelSafeDefaults
		err = h.holdData(ctx, from, in, q)
	case ok && h.cfg.Views.View().Hold(in) == 0 && h.MayBeOutdated(tenant, namespace):
		return answer, waiting("region %s is asking the group whether its data of namespace %q is outdated", h.name(h.self), q.Namespace)
	default:
		answer.Refusing, answer.HasKey = h.refusing(ctx), h.cfg.Ring.Protector(ctx) != ""
		if doc := h.chosen(); doc != nil && h.inUse(doc) {
			answer.Hosts = doc.GetId()
		}
		if ok {
			answer.Data, answer.Mirrored, err = h.survey(in)
			err = cmp.Or(h.checkRuns(in), err)
		}
	}
	if f, ok := fault.As(err); ok && f.Kind == fault.Conflict {
		answer.Obstacle, err = f.Message, nil
	}
	answer.Revision = h.cfg.Region.Freshness().Positions.Data
	return answer, err
}

// checkLinks fails if a tenant is linked to a peer that is not its member. The group would send that peer nothing, and it
// would keep its own locks.
func (h *Host) checkLinks(tenant uint32) error {
	f := h.cfg.Federation
	peers, _ := f.Homes().List()
	for _, p := range peers {
		_, linked, err := f.Admin().Linked(p.ID, tenant)
		if err != nil {
			return err
		}
		if linked && p.Doc.GetGroup() == nil && !f.SharedWith(p.ID, tenant) {
			return fault.New(fault.Conflict, "the tenant is linked to region %s, which is not a member and would not follow the group; "+
				"admit it with `supercluster federation invite`, or remove the link", p.Doc.GetName())
		}
	}
	return nil
}

// holdFor holds a namespace for a group. If this region is a member, that must be the group that it hosts.
func (h *Host) holdFor(ctx context.Context, from [16]byte, hold record.Hold) error {
	peer := h.cfg.Federation.Homes().Find(from)
	if peer == nil || peer.Doc.GetGroup() == nil {
		return fault.New(fault.Denied, "only a group can hold a namespace")
	}
	if slices.Contains(peer.Doc.GetGroup().GetMembers(), h.self) && h.chosen().GetId() != idText(from) {
		return fault.New(fault.Conflict, "it hosts another group")
	}
	return placeHold(ctx, h.cfg.Region, hold, "group "+peer.Doc.GetName())
}

// placeHold proposes a hold unless the store has it.
func placeHold(ctx context.Context, store *region.Region, hold record.Hold, actor string) error {
	if epoch, err := holdOf(store, hold.Tenant, hold.Namespace); err != nil || epoch >= hold.Epoch {
		return err
	}
	hold.Writer = writer(actor)
	_, err := store.Propose(ctx, record.Op{Type: record.OpHold, Hold: &hold})
	return err
}

// holdOf returns the epoch of a namespace's hold, or 0.
func holdOf(store *region.Region, tenant, namespace uint32) (uint64, error) {
	all, err := holdsIn(store)
	for _, hold := range all {
		if hold.Tenant == tenant && hold.Namespace == namespace {
			return hold.Epoch, err
		}
	}
	return 0, err
}

func holdsIn(store *region.Region) (all []record.Hold, err error) {
	err = state.Read(store, func(r state.Reader) error {
		return state.EachHold(r, func(tenant, namespace uint32, epoch uint64) error {
			all = append(all, record.Hold{Tenant: tenant, Namespace: namespace, Epoch: epoch})
			return nil
		})
	})
	return all, err
}

// overtake makes a store serve the keys of a namespace, whose former store has reached a revision. Fencing tokens keep
// increasing, and watches from the former store are told that their revision is compacted. It then releases the hold,
// unless its epoch is 0.
func overtake(ctx context.Context, store *region.Region, hold record.Hold, revision uint64, actor string) error {
	revision = max(revision, store.Freshness().Positions.Data) + 2 // a watch resumes at the revision after its last one
	advance := &record.Advance{Revision: revision, Writer: writer(actor)}
	if _, err := store.Propose(ctx, record.Op{Type: record.OpAdvance, Advance: advance}); err != nil {
		return err
	}
	compact := &record.CompactKeys{Tenant: hold.Tenant, Namespace: hold.Namespace, Revision: revision}
	if _, err := store.Propose(ctx, record.Op{Type: record.OpCompactKeys, CompactKeys: compact}); err != nil || hold.Epoch == 0 {
		return err
	}
	hold.Release, hold.Writer = true, writer(actor)
	_, err := store.Propose(ctx, record.Op{Type: record.OpHold, Hold: &hold})
	return err
}

// HandleConsent tells another node of this region whether this one may host a replica.
func (h *Host) HandleConsent(context.Context, string, []byte) ([]byte, error) {
	return json.Marshal(h.cfg.Consent)
}

// refusing lists the running servers of this region that may not host a replica.
func (h *Host) refusing(ctx context.Context) (names []string) {
	ctx, cancel := context.WithTimeout(ctx, askWithin/2)
	defer cancel()
	for _, node := range h.cfg.Region.Alive() {
		if answer, err := h.cfg.Region.Call(ctx, node, noderpc.GroupConsent, nil); err == nil && string(answer) != "true" {
			names = append(names, node)
		}
	}
	return names
}

// answer tells a region whether the group needs its hold of a namespace. It also answers former members.
func (r *replica) answer(ctx context.Context, from [16]byte, tenant uint32, payload []byte) ([]byte, error) {
	var q question
	if json.Unmarshal(payload, &q) != nil {
		return nil, fault.New(fault.Invalid, "a question about a namespace is malformed")
	}
	all, err := r.fresh(ctx)
	if err != nil {
		return nil, err
	}
	if len(q.Commits) > 0 {
		lacks, err := r.lacks(ctx, q.History, q.Commits)
		if err != nil {
			return nil, err
		}
		return json.Marshal(report{Lacks: lacks})
	}
	name, _ := r.views.View().TenantName(tenant)
	if q.Access != nil || q.Dependents != nil {
		return r.answerFormer(ctx, from, registry.NamespaceOf(name, q.Namespace), q)
	}
	s := all.namespaces[registry.NamespaceOf(name, q.Namespace)]
	answer := report{Needed: s.State != stateOff, Revision: r.store.Freshness().Positions.Data}
	if s.Returned {
		answer.MovedTo = s.Source
	}
	if s.Returned && strings.Contains(s.Settling, idText(from)) {
		answer.Return = s.Return
	}
	return json.Marshal(answer)
}
