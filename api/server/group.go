package server

import (
	"context"
	"errors"
	"slices"

	"google.golang.org/protobuf/proto"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/keyspace"
	"supercluster/api/vault"
	"supercluster/api/vault/vaultengines"
	"supercluster/federation/failover"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/rbac"
)

// The secrets and certificates of a namespace that survives its region are in the group. This server authenticates and audits
// a call about them, and runs the handler of its replica's server with the same caller.

// Group is this server's replica of the group.
type Group interface {
	// ServerFor returns the server of the replica if it serves a namespace.
	ServerFor(in registry.NamespaceKey) (*Server, error)
	// Server returns the server of the replica. The error is NotHome if the region is not a member of a group.
	Server() (*Server, error)
	// Running is Server without the reason. It is cheap in a region without a group.
	Running() *Server
	// MayBeOutdated reports whether a namespace has left the group, and the region has not learned yet where its data is.
	MayBeOutdated(tenant, namespace uint32) bool
	// EndDependents ends the tokens and database leases of the group whose parent or holder this region has revoked. It can block.
	EndDependents(ctx context.Context) error
}

// groupStores implements core.Group and keyspace.Group.
type groupStores struct{ Group }

func (g groupStores) CoreFor(in registry.NamespaceKey) (*core.Core, error) {
	return coreOf(g.ServerFor(in))
}

func (g groupStores) Core() (*core.Core, error) { return coreOf(g.Server()) }

func coreOf(s *Server, err error) (*core.Core, error) {
	if err != nil {
		return nil, err
	}
	return s.core, nil
}

func (g groupStores) Keys(in registry.NamespaceKey) (*keyspace.Keys, error) {
	s, err := g.ServerFor(in)
	if err != nil {
		return nil, err
	}
	return s.keys, nil
}

// serverFor returns the server whose store has the regional data of a namespace.
func (s *Server) serverFor(in registry.NamespaceKey) (*Server, error) {
	if store, err := s.core.StoreOf(in); err != nil || store == s.core {
		return s, err
	}
	return s.cfg.Group.ServerFor(in)
}

func (s *Server) enginesOf(in registry.NamespaceKey) (*vaultengines.Engines, error) {
	other, err := s.serverFor(in)
	if err != nil {
		return nil, err
	}
	return other.cfg.SecretParts.Engines, nil
}

// groupHealth implements vault.Handler.InGroup. A namespace that is moving is healthy, because its requests wait.
func (s *Server) groupHealth(in registry.NamespaceKey) (sealed, unavailable bool) {
	other, err := s.serverFor(in)
	if err != nil || other == s {
		return false, err != nil && !errors.Is(err, record.ErrHeld)
	}
	_, err = other.core.Secrets().Resolve("")
	return err != nil, len(other.leaderless()) > 0
}

func (s *Server) groupPolicy() *rbac.Policy {
	if s.cfg.Group == nil {
		return nil
	}
	if other := s.cfg.Group.Running(); other != nil {
		return other.cfg.Views.View().Policy()
	}
	return nil
}

// LocateToken implements authn.Tokens.Locate.
func (s *Server) LocateToken(ctx context.Context, secret string, latest bool) (*rbac.Policy, *rbac.Token, error) {
	l, err := s.logins.Await(ctx, secret, latest)
	if err == nil && l.Token == nil && s.lacksLogins(ctx) {
		err = errRejoining
	}
	if err != nil {
		return nil, nil, err
	}
	return l.Policy(), l.Token, nil
}

// VaultDemand is vault.Demand.
func (s *Server) VaultDemand(in registry.NamespaceKey, policies []string) ([]byte, error) {
	return vault.Demand(s.logins, in, policies)
}

// VaultAncestry is vault.Ancestry.
func (s *Server) VaultAncestry(in registry.NamespaceKey, all *rbac.Policy, parent *rbac.Token, demand []byte) rbac.Ancestry {
	return vault.Ancestry(s.logins, in, all, parent, demand)
}

// ExceedsParent is vault.ExceedsParent.
func (s *Server) ExceedsParent(accessor string) bool { return vault.ExceedsParent(s.logins, accessor) }

// endDependents follows a revocation, and adds a warning to its response if the group has not taken part.
func (s *Server) endDependents(ctx context.Context, resp any) {
	revoked, _ := resp.(*pb.RevokeTokenResponse)
	if header := revoked.GetHeader(); !s.core.Revoked(ctx) && header != nil && header.GetWarning() == "" {
		header.Warning = new("the group has not responded, so Vault tokens and database leases that the token has created there may " +
			"stay valid until this region reaches it; you can revoke them in a member")
	}
}

// maybeToken reports whether a text is the secret of a token, or this server cannot rule that out.
func (s *Server) maybeToken(text string) bool {
	l, err := s.logins.WithSecret(text)
	return l.Token != nil || err != nil
}

// namespaceOfToken returns the API and the namespace of a token with a grant.
func (s *Server) namespaceOfToken(accessor string) (api string, in registry.NamespaceKey) {
	l, _ := s.logins.WithAccessor(accessor)
	if in, exists := l.Namespace(); exists {
		return l.GetGrant().GetApi(), in
	}
	return "", in
}

var errElsewhere = fault.Wrap(fault.Unavailable, record.ErrHeld, "the namespace is in another store")

// routedNamespace returns the namespace of a request about secrets or certificates.
func routedNamespace(r *row, request any) (in registry.NamespaceKey, routed bool) {
	var kind record.Kind
	switch req := request.(type) {
	case *pb.PutResourceRequest:
		if req.GetResource().GetSecret() == nil && req.GetResource().GetCertificate() == nil {
			return in, false
		}
		ref, _ := registry.ResourceRef(req.GetResource()) // the handler reports the error
		return ref.NamespaceKey, true
	case *pb.ApplyResourcesRequest: // CheckResources gives such documents a step of their own
		items, _ := registry.ItemsOf(req.GetDocuments()[:min(1, len(req.GetDocuments()))])
		if len(items) == 0 {
			return in, false
		}
		return items[0].NamespaceKey, items[0].Kind.Row().Holding == record.Routed
	case *pb.GetResourceRequest, *pb.ListResourcesRequest, *pb.DeleteResourceRequest, *pb.ListResourceHistoryRequest,
		*pb.RollbackResourceRequest:
		kind, _ = registry.ResourceKind(req.(interface{ GetKind() string }).GetKind())
	case *pb.MountSecretsRequest:
		kind = record.KindSecret
	default:
		kind, _ = r.Kind.(record.Kind)
	}
	if kind != record.KindSecret && kind != record.KindCertificate {
		return in, false
	}
	req, named := request.(interface {
		GetTenant() string
		GetNamespace() string
	})
	if !named {
		return in, false
	}
	return registry.NamespaceOf(req.GetTenant(), req.GetNamespace()), true
}

// route is routedNamespace, but leaves a request to this store if it is about a copy that the region has of a namespace whose data
// has moved to another region.
func (s *Server) route(r *row, request any) (in registry.NamespaceKey, routed bool) {
	in, routed = routedNamespace(r, request)
	if !routed {
		return in, false
	}
	v := s.cfg.Views.View()
	if v.MovedTo(in) == "" {
		return in, true
	}
	kind, _ := r.Kind.(record.Kind)
	if req, ok := request.(interface{ GetKind() string }); ok {
		kind, _ = registry.ResourceKind(req.GetKind())
	}
	_, mounts := request.(*pb.MountSecretsRequest)
	req, named := request.(interface{ GetName() string })
	return in, mounts || !named || !v.HasOwn(kind, in, req.GetName())
}

// inItsStore runs a decoded call in the store that has its namespace, once the data is there.
func (u *unaryMethod) inItsStore(ctx context.Context, s *Server, c *call) (resp any, err error) {
	err = core.WhileMoving(ctx, func() error {
		other := s
		if c.routed {
			if other, err = s.serverFor(c.namespace); err != nil {
				return err
			}
		}
		if v := c.shared.Visitor; other == s && c.routed && v != nil && !s.cfg.Views.View().HasDataFor(c.namespace, v.Region) {
			return failover.Refuse(v.Region, "the namespace has left the group, so this call cannot fail over to another region")
		}
		if other == s {
			resp, err = u.repeat(ctx, c)
		} else {
			resp, err = s.callGroup(ctx, other, u.row.fullName, c.shared.Request.(proto.Message))
		}
		if s.missedMove(other, c, err) {
			return errElsewhere
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return resp, nil
}

// missedMove reports whether a call without effect has run in a store that its namespace has left meanwhile.
func (s *Server) missedMove(ran *Server, c *call, err error) bool {
	if !c.routed || c.row.Class == core.ClassWrite && (err == nil || fault.Is(err, fault.OutcomeUnknown)) {
		return false
	}
	now, moving := s.serverFor(c.namespace)
	return moving == nil && now != ran || errors.Is(moving, record.ErrHeld)
}

// callGroup runs the handler of the group's server for the caller of a context.
func (s *Server) callGroup(ctx context.Context, group *Server, method string, request proto.Message) (any, error) {
	if err := group.checkRegions(request); err != nil {
		return nil, err
	}
	u, before := group.unaries[method], s.cfg.Views.View().At().Data
	resp, err := u.call(u.impl, ctx, func(req any) error {
		proto.Merge(req.(proto.Message), request)
		if w, ok := req.(interface{ GetOptions() *pb.WriteOptions }); ok && w.GetOptions().GetSeenRevision() != 0 {
			w.GetOptions().SeenRevision = s.keys.SeenInGroup(w.GetOptions().GetSeenRevision())
		}
		return nil
	}, nil)
	if err != nil {
		return nil, err
	}
	switch answer := resp.(type) {
	case interface{ GetHeader() *pb.WriteHeader }:
		group.core.Writes.Stamp(answer.GetHeader(), record.KindSecret)
	case interface{ GetHeader() *pb.ReadHeader }:
		if h := answer.GetHeader(); h != nil { // a watch continues in the region, which has a copy of the metadata
			h.Region, h.Revision, h.Incarnation = s.cfg.RegionName, before, s.core.Reads.Incarnation()
		}
	}
	return resp, nil
}

func (s *Server) checkInGroup(
	ctx context.Context, in registry.NamespaceKey, req *pb.CheckResourcesRequest,
) (*pb.CheckResourcesResponse, error) {
	group, err := s.serverFor(in)
	if err != nil {
		return nil, err
	}
	resp, err := s.callGroup(ctx, group, pb.ResourceService_CheckResources_FullMethodName, req)
	checked, _ := resp.(*pb.CheckResourcesResponse)
	return checked, err
}

// checkRegions rejects a secret or a certificate for a region that would not get it. The members of a group have all of them.
func (s *Server) checkRegions(request proto.Message) error {
	var resources []*pb.Resource
	var named []string
	switch req := request.(type) {
	case *pb.PutSecretRequest:
		named = slices.Clone(req.GetSettings().GetRegions())
	case *pb.PutResourceRequest:
		resources = append(resources, req.GetResource())
	case interface{ GetDocuments() []*pb.Document }:
		items, _ := registry.ItemsOf(req.GetDocuments()) // the handler reports the error
		for _, x := range items {
			if x.Kind.Row().Holding != record.Routed {
				return fault.New(fault.Invalid, "the secrets and certificates of a namespace that survives its region need a call of their own").
					WithHint("follow the steps that CheckResources returns")
			}
			resources = append(resources, x.Resource())
		}
	}
	for _, r := range resources {
		named = slices.Concat(named, r.GetSecret().GetRegions(), r.GetCertificate().GetRegions())
	}
	return s.cfg.Views.View().CheckKeyHolders(named)
}
