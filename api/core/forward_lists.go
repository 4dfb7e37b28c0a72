package core

import (
	"context"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation"
	"supercluster/federation/progress"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// tracker is the optional part of Homes that knows which writes this region shows.
type tracker interface {
	TokenIncarnation() uint64
	AwaitWrite(ctx context.Context, w progress.Write, s progress.Subject, classes []record.Class) error
	HomesOf(s progress.Subject) ([]federation.Home, error)
}

var _ tracker = federation.Homes{}

// subject returns the records that a read is about, or zero if its namespace does not exist.
func (p *placed) subject(v *registry.View) progress.Subject {
	ref := registry.RefTo(p.kind, *p.tenant, *p.namespace, p.name)
	tenant, namespace, ok := v.NamespaceIDs(ref.Tenant, ref.Namespace)
	switch {
	case !ok:
		return progress.Subject{}
	case p.regional:
		return progress.Subject{Tenant: tenant, Namespace: namespace, Kind: record.KindInstance, Name: p.name + "/", List: true}
	}
	valid := func(name string) bool {
		_, err := registry.ResourceKey(v, registry.RefTo(ref.Kind, ref.Tenant, ref.Namespace, name))
		return err == nil
	}
	return progress.Subject{
		Tenant: tenant, Namespace: namespace, Kind: p.kind, Name: p.name, List: p.prefix,
		Possible: func(prefix string) bool { return valid(prefix) || valid(prefix+"a") },
	}
}

// homesOfList returns the homes of a list, or none for another request. It leaves out placements
// such as `app/us/` for the kinds whose names cannot start that way.
func (f *Forwards) homesOfList(p *placed) []federation.Home {
	if !p.prefix {
		return nil
	}
	s := p.subject(f.cfg.Views.View())
	homes := f.cfg.Homes.Homes(s.Tenant, s.Namespace, p.name)
	if tracker := f.records.reads.tracker; tracker != nil && len(homes) > 1 {
		if fewer, err := tracker.HomesOf(s); err == nil && len(fewer) > 0 {
			return fewer
		}
	}
	return homes
}

// catchUpWith prepares this region to answer a list with several homes at level home. It asks each
// home for its revision, and waits until the local copy has reached it.
func (f *Forwards) catchUpWith(ctx context.Context, c *Call, p *placed, homes []federation.Home) error {
	switch r := c.Request.(type) {
	case *pb.ListRolloutsRequest:
		return nil // rollouts are not replicated: see RolloutsElsewhere
	case *pb.ListConfigsRequest:
		if r.GetRevision() != 0 {
			return fault.Field("revision", "belongs to one region, but the entries with prefix %q have %d homes", p.name, len(homes)).
				WithHint("use longer prefixes that each have a single home")
		}
	}
	probe := proto.Clone(c.Request.(proto.Message)).ProtoReflect()
	if fields := probe.Descriptor().Fields(); fields.ByName("page_token") != nil {
		probe.Clear(fields.ByName("page_token"))
		probe.Set(fields.ByName("page_size"), protoreflect.ValueOfUint32(1))
	}
	ctx, cancel := WithDefaultDeadline(ctx, f.cfg.Limits.ReadTimeout)
	if cancel != nil {
		defer cancel()
	}
	subject := p.subject(f.cfg.Views.View())
	subject.Complete = true
	for _, home := range homes {
		if home.Here {
			continue
		}
		resp, err := f.askHome(ctx, c, p, home, probe.Interface())
		if err != nil {
			return err
		}
		header := resp.(interface{ GetHeader() *pb.ReadHeader }).GetHeader()
		newest := progress.Write{Region: home.Region, Incarnation: header.GetIncarnation(), Revision: header.GetRevision()}
		if err := f.records.reads.tracker.AwaitWrite(ctx, newest, subject, []record.Class{p.kind.Row().Class}); err != nil {
			return err
		}
	}
	return nil
}

func (f *Forwards) askHome(ctx context.Context, c *Call, p *placed, home federation.Home, request proto.Message) (any, error) {
	if !home.Known || c.Forwarded() || c.stays(ctx) {
		return nil, fault.New(fault.NotHome, "the home of some records with prefix %q is region %q", p.name, home.Name).
			WithHint("allow forwarding and check that the region is a peer, or use longer prefixes that each have a single home")
	}
	return f.hand(ctx, c, p, home, c.Method, request)
}

// maxRolloutPages bounds what one list reads from another home.
const maxRolloutPages = 16

// RolloutsElsewhere returns the rollouts of the other homes for a list at level home.
func (f *Forwards) RolloutsElsewhere(ctx context.Context, req *pb.ListRolloutsRequest) (all []*pb.RolloutStatus, _ error) {
	p, ok := placedOf(req)
	if !ok || f.cfg.Homes == nil || consistencyOf(p.read) != pb.Consistency_CONSISTENCY_HOME {
		return nil, nil
	}
	for _, home := range f.homesOfList(&p) {
		next := proto.CloneOf(req)
		next.PageSize, next.PageToken = 0, ""
		for n := 0; !home.Here && (n == 0 || next.GetPageToken() != ""); n++ {
			if n == maxRolloutPages {
				return nil, fault.New(fault.TooLarge, "region %q has too many rollouts for one list", home.Name).WithHint("list them in that region")
			}
			resp, err := f.askHome(ctx, CallFrom(ctx), &p, home, next)
			if err != nil {
				return nil, err
			}
			page := resp.(*pb.ListRolloutsResponse)
			all, next.PageToken = append(all, page.GetRollouts()...), page.GetNextPageToken()
		}
	}
	return all, nil
}
