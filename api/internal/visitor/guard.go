// Package visitor limits a client that has failed over from another region to federated records,
// and to the keys, secrets and certificates of a group that stores them for both regions.
// The client asks for these limits with a header. They prevent mistakes, and grant no access.
//
// A Guard is safe for concurrent use. A Visit belongs to one call.
package visitor

import (
	"context"
	"net"
	"slices"
	"strings"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/adoption"
	"supercluster/federation/failover"
	"supercluster/internal/base/fault"
	"supercluster/region/regioninfo"
	"supercluster/registry"
	"supercluster/registry/access"
)

// Guard decides whether a client belongs to this region.
type Guard struct {
	Region string
	View   func() *registry.View
	Nodes  func() []regioninfo.NodeStatus
	// Vacated returns the Raft addresses of removed members. It can be nil.
	Vacated func() []string
	// Peers is nil if the region cannot federate.
	Peers *adoption.Adopter
	// GroupOf returns the group that is the home of a namespace. If it is nil, no keys fail over.
	GroupOf func(tenant, namespace uint32) (*pb.Group, bool)
	// CatchUp waits until this server has every acknowledged write to the keys of a namespace.
	CatchUp func(context.Context, registry.NamespaceKey) error
	// Decrypts reports whether this server can decrypt the secrets of a namespace.
	Decrypts func(context.Context, registry.NamespaceKey) bool
}

// Visit is a call that has failover.Header.
type Visit struct {
	// Visitor is nil if the client belongs to this region.
	Visitor *core.Visitor
	// Verdict is the header of the response.
	Verdict string

	guard     *Guard
	principal *access.Principal
	revisions bool
	// grouped is set for a call about data that only the members of a group have in common.
	grouped bool
}

// Begin classifies a call by its headers. The principal is anonymous if authentication has failed.
func (g *Guard) Begin(header string, revisions bool, p *access.Principal) (*Visit, error) {
	v := &Visit{Verdict: failover.Own, guard: g, principal: p, revisions: revisions}
	switch words := strings.Fields(header); {
	case header == failover.First:
	case len(words) == 2 && words[0] == failover.Region:
		if !strings.EqualFold(words[1], g.Region) && !g.View().IsLocalRegion(words[1]) {
			v.Verdict, v.Visitor = failover.Other, &core.Visitor{Region: strings.ToLower(words[1])}
		}
	case len(words) == 3 && words[0] == failover.Servers:
		// An anonymous caller must not be able to test addresses.
		if p.Authenticated() && g.maySpan(words[1], words[2], p) {
			v.Verdict, v.Visitor = failover.Unknown, &core.Visitor{}
		}
	default:
		return nil, fault.Field(failover.Header, "must be `first`, `region NAME` or `servers ADDRESSES ADDRESSES`")
	}
	if p.Authenticated() {
		v.Verdict += " " + g.Region
	}
	return v, nil
}

// member reports whether a node of this region has one of the addresses.
func (g *Guard) member(list string) bool {
	addresses := strings.Split(list, ",")
	return slices.ContainsFunc(g.Nodes(), func(n regioninfo.NodeStatus) bool {
		grpc := regioninfo.NodeStatus{HTTP: n.GRPC, Raft: n.Raft}.HTTPAddress() // replaces a wildcard host
		return slices.Contains(addresses, grpc) || slices.Contains(addresses, n.HTTPAddress())
	})
}

// removed reports whether one of the addresses in list has the host of a removed member, and the port at
// which the client reaches this server.
func (g *Guard) removed(list, this string) bool {
	addresses, port := strings.Split(list, ","), this[strings.LastIndex(this, ":")+1:]
	return g.Vacated != nil && slices.ContainsFunc(g.Vacated(), func(raft string) bool {
		host, _, err := net.SplitHostPort(raft)
		return err == nil && slices.Contains(addresses, net.JoinHostPort(host, port))
	})
}

// maySpan reports whether a client's first server can be in another region that accepts the same credential.
func (g *Guard) maySpan(first, this string, p *access.Principal) bool {
	if t, ok := g.View().Policy().Token(p.Credential.Accessor); ok && len(t.GetRegions()) == 0 {
		return false
	}
	// Both addresses must match, because the same private name can exist in each region.
	listed := (g.member(first) || g.removed(first, this)) && g.member(this)
	return !listed && !g.alone()
}

// alone reports whether this region is known never to have had a peer.
func (g *Guard) alone() bool {
	if g.Peers == nil {
		return true
	}
	peered, err := g.Peers.EverPeered()
	return err == nil && !peered
}
