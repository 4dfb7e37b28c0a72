package group

import (
	"slices"

	"supercluster/federation/peering"
	"supercluster/federation/sharedaccess"
	"supercluster/internal/base/fault"
	"supercluster/registry"
)

// HandleAccess sets what answers the calls about shared access. Call it before Run.
func (h *Host) HandleAccess(sender *sharedaccess.Sender) { h.access = sender }

// AccessStore implements sharedaccess.Group.
func (h *Host) AccessStore() (sharedaccess.GroupStore, error) {
	select {
	case <-h.cfg.Federation.Homes().Known():
	default:
		return nil, fault.New(fault.Unavailable, "the server is starting")
	}
	r, err := h.serving()
	if err != nil {
		return nil, err
	}
	return r.store, nil
}

// MayBeMember implements sharedaccess.Group. A recovered peer has no addresses until its document arrives.
func (h *Host) MayBeMember() bool {
	if !h.cfg.Consent {
		return false
	}
	peers, _ := h.cfg.Federation.Homes().List()
	return slices.ContainsFunc(peers, func(p *peering.Peer) bool { return p.Doc.GetGroup() != nil || len(p.Doc.GetAddresses()) == 0 })
}

// AccessOf implements sharedaccess.Group.
func (h *Host) AccessOf(tenant string) (members []string, survives bool) {
	view, ns := h.cfg.Views.View(), registry.NamespaceOf(tenant, registry.DefaultNamespace)
	id, namespace, ok := view.NamespaceIDs(ns.Tenant, ns.Namespace)
	if !ok || !view.PeersWithGroup() {
		return nil, false
	}
	home, hosted := h.groupDocument(h.cfg.Federation.Homes().Home(id, namespace, "").Region), h.chosen()
	switch r := h.replica.Load(); {
	case home != nil && home.GetId() != hosted.GetId():
		return slices.DeleteFunc(slices.Clone(home.GetGroup().GetMembers()), func(id string) bool { return id == h.self }), true
	case hosted == nil || !h.joined(hosted.GetId(), tenant):
		return nil, false
	default:
		survives = home != nil || view.Hold(ns) != 0 || r != nil && r.api.Load() != nil && r.current().namespaces[ns].State != stateOff
		return hosted.GetGroup().GetMembers(), survives
	}
}
