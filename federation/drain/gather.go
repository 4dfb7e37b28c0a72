package drain

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/plan"
)

const (
	// peerTimeout is how long the part of another region is waited for.
	peerTimeout = 2 * time.Second
	// maxResponseBytes bounds the rows of a part, and of a whole report.
	maxResponseBytes = 2 << 20
)

// Visible reports whether a caller may learn about a service.
type Visible func(registry.ServiceKey) bool

// part answers a question for the callers of this region.
func (c *Controller) part(ctx context.Context, v *registry.View, q *pb.DrainQuestion) (*pb.DrainReport, error) {
	switch {
	case q.GetPreview() != nil:
		d := proto.CloneOf(q.GetPreview())
		d.Percent, d.AllNamespaces = targetOf(d), true
		return c.preview(v, d, c.sample(ctx, askRates)), nil
	case q.GetId() == "":
		return c.current(v, c.sample(ctx, askRates)), nil
	}
	report := &pb.DrainReport{}
	if err := c.locked(ctx, func(ctx context.Context) (err error) {
		if w := c.watches[q.GetId()]; w != nil {
			report = proto.CloneOf(w.report)
		} else if isHex(q.GetId()) {
			_, err = c.load(ctx, keyOf(reportPrefix+q.GetId()), report)
		}
		return err
	}); err != nil {
		return nil, err
	}
	switch d := first(registry.DrainsOf(v), func(d *pb.Drain) bool { return d.GetId() == q.GetId() }); {
	case (d.GetPercent() > 0 || d.GetPausedBy() != "" && d.GetEnds() == nil) && !d.GetReplaced(), d != nil && report.GetDrain() == nil:
		c.refresh(v, d, report)
	case report.GetDrain() == nil:
		return nil, fault.New(fault.NotFound, "drain %q not found", q.GetId()).WithHint("`supercluster region drains` lists the drains")
	}
	for _, row := range report.GetServices() {
		conclude(row.GetResponsesBefore())
		conclude(row.GetResponsesDuring())
	}
	return report, nil
}

// Answer gives a member this region's part of a report.
func (c *Controller) Answer(ctx context.Context, from [16]byte, question []byte) ([]byte, error) {
	v, q := c.cfg.Views.View(), &pb.DrainQuestion{}
	members := c.members(v)
	at := slices.IndexFunc(members, func(m member) bool { return m.ID == from })
	if at < 0 {
		return nil, fault.New(fault.Denied, "it shares no namespace with the asking region")
	}
	if proto.Unmarshal(question, q) != nil {
		return nil, fault.New(fault.Invalid, "the question about a drain is malformed")
	}
	report, err := c.part(ctx, v, q)
	if err != nil {
		return nil, err
	}
	report.Drain, report.Services = nil, slices.DeleteFunc(report.GetServices(), func(row *pb.DrainedService) bool { return !members[at].shares(v, row) })
	hideRoutes(report, func(tenant, namespace, _ string) bool {
		return members[at].shares(v, &pb.DrainedService{Tenant: tenant, Namespace: namespace})
	})
	return encode(limited(report, maxResponseBytes))
}

func (m member) shares(v *registry.View, row *pb.DrainedService) bool {
	_, shared := slices.BinarySearch(m.scope, plan.DrainScope(v, serviceOf(row).In()))
	return shared
}

// ask returns the part of a member, with this region's names of its tenants.
func (c *Controller) ask(ctx context.Context, v *registry.View, m member, question []byte) *pb.DrainReport {
	part := &pb.DrainReport{}
	body, err := c.cfg.Federation.AskDrain(ctx, m.ID, question)
	if err == nil {
		err = proto.Unmarshal(body, part)
	}
	if err != nil {
		return &pb.DrainReport{Warnings: []string{fmt.Sprintf("the callers in region %q are missing, because it did not report: %v", m.Name, err)}}
	}
	names := map[string]string{}
	for _, theirs := range m.Region.GetSharedTenants() {
		names[theirs.GetName()] = first(selfOf(v).Region.GetSharedTenants(), func(t *pb.SharedTenant) bool {
			return t.GetMembers()[idOf(m.RegionView)] == theirs.GetUid()
		}).GetName()
	}
	part.Warnings, part.Services = nil, slices.DeleteFunc(part.GetServices(), func(row *pb.DrainedService) bool {
		row.Tenant, row.Callers = names[row.GetTenant()], m.Name
		return row.GetTenant() == "" || !m.shares(v, row)
	})
	return part
}

// gather combines the parts of this region and its members, and names their regions.
func (c *Controller) gather(ctx context.Context, v *registry.View, q *pb.DrainQuestion, visible Visible) (*pb.DrainReport, error) {
	question, err := encode(q)
	if err != nil {
		return nil, err
	}
	report, err := c.part(ctx, v, q)
	if err != nil {
		return nil, err
	}
	for _, row := range report.GetServices() {
		row.Callers = v.Region()
	}
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	members := c.members(v)
	parts := make([]*pb.DrainReport, len(members))
	var all sync.WaitGroup
	for n, m := range members {
		all.Go(func() { parts[n] = c.ask(ctx, v, m, question) })
	}
	all.Wait()
	for _, part := range parts {
		report.Services, report.Warnings = append(report.Services, part.GetServices()...), append(report.Warnings, part.GetWarnings()...)
		report.Omitted += part.GetOmitted()
	}
	report.Services = slices.DeleteFunc(report.GetServices(), func(row *pb.DrainedService) bool { return !visible(serviceOf(row)) })
	for _, row := range report.GetServices() {
		for _, s := range row.GetShares() {
			s.Region = nameOf(v, s.GetRegion())
		}
	}
	return report, nil
}

// strangers returns the names of the peers that are not members.
func strangers(v *registry.View, members []member) (names []string) {
	for r := range v.Regions() {
		if !r.IsLocal() && !slices.ContainsFunc(members, func(m member) bool { return m.ID == r.ID }) {
			names = append(names, r.Name)
		}
	}
	return names
}
