// Package readiness reports what the loss of each region would cost.
//
// A peer learns only counts, and only for the tenants that this region has linked with it. What cannot
// be determined is reported as unknown, never as zero. A Reporter is safe for concurrent use.
package readiness

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/noderpc"
	"supercluster/region/record"
	"supercluster/registry"
)

// A peer has time to wait for its own nodes.
const nodeTimeout, peerTimeout = 2 * time.Second, 5 * time.Second

// Federation is what a Reporter needs from package federation.
type Federation interface {
	Name(region [16]byte) string
	Federated(tenant, namespace uint32) bool
	TenantsLinkedWith(region [16]byte) ([]uint32, error)
	Placements(tenantOf func(uint32) string) ([]*pb.Placement, error)
	AskReadiness(ctx context.Context, region [16]byte) (*pb.RegionReadiness, error)
}

// Reporter makes the reports of one node.
type Reporter struct {
	Views  interface{ View() *registry.View }
	Region interface {
		Range(ctx context.Context, rng record.Range, revision uint64, level record.Level) (record.RangeResult, record.Freshness, error)
		Call(ctx context.Context, node string, method uint8, payload []byte) ([]byte, error)
	}
	// Schedules is nil if no backup schedules run.
	Schedules interface {
		Status(ctx context.Context) (*pb.ListScheduleStatusResponse, error)
	}
	// Federation is nil if the region has no identity.
	Federation Federation
}

// federated selects the federated namespaces of the linked tenants. Those of other tenants have no copy.
func (r Reporter) federated(linked []uint32) func(tenant, namespace uint32) bool {
	return func(tenant, namespace uint32) bool {
		return r.Federation != nil && slices.Contains(linked, tenant) && r.Federation.Federated(tenant, namespace)
	}
}

// linkedTenants returns the tenants that are linked with any peer.
func (r Reporter) linkedTenants(v *registry.View) (all []uint32, _ error) {
	for region := range v.Regions() {
		if r.Federation == nil || region.IsLocal() {
			continue
		}
		tenants, err := r.Federation.TenantsLinkedWith(region.ID)
		if err != nil {
			return nil, err
		}
		all = append(all, tenants...)
	}
	return all, nil
}

// Report returns the report of this region, followed by those of its peers. It names the items that
// mayName selects.
func (r Reporter) Report(ctx context.Context, mayName func(registry.Ref) bool) ([]*pb.RegionReadiness, error) {
	v := r.Views.View()
	linked, err := r.linkedTenants(v)
	if err != nil {
		return nil, err
	}
	inv := inventory{v, func(uint32) bool { return true }, mayName, r.federated(linked)}
	own := r.own(ctx, inv)
	own.Region, own.Local, own.Homes = v.CurrentName(), true, &pb.RegionLoss{}
	all := []*pb.RegionReadiness{own}
	if r.Federation == nil {
		r.addBackup(ctx, own)
		return all, nil
	}
	placements, err := r.Federation.Placements(func(id uint32) string {
		name, _ := v.TenantName(id)
		return name
	})
	if err != nil {
		return nil, err
	}
	var calls sync.WaitGroup
	for region := range v.Regions() {
		homes := inv.homes(placements, r.Federation.Name(region.ID))
		if region.IsLocal() {
			own.Homes = homes
			continue
		}
		peer := &pb.RegionReadiness{Region: region.Name, Homes: homes, Services: inv.services(region.Alias)}
		all = append(all, peer)
		calls.Go(func() { r.ask(ctx, region.ID, peer) })
	}
	r.addBackup(ctx, own)
	calls.Wait()
	slices.SortFunc(all[1:], func(a, b *pb.RegionReadiness) int { return strings.Compare(a.GetRegion(), b.GetRegion()) })
	return all, nil
}

// ask adds what only a peer knows to its report.
func (r Reporter) ask(ctx context.Context, region [16]byte, out *pb.RegionReadiness) {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	told, err := r.Federation.AskReadiness(ctx, region)
	switch e, typed := fault.As(err); {
	case err == nil:
		out.Namespaces, out.Secrets, out.Certificates, out.Tokens = told.GetNamespaces(), told.GetSecrets(), told.GetCertificates(), told.GetTokens()
		out.Keys, out.Other = told.GetKeys(), told.GetOther()
		out.BackupAge, out.BackupError = told.GetBackupAge(), told.GetBackupError()
		out.Services.Count = max(out.Services.Count, told.GetServices().GetCount()) // it may not export all of them
	case typed && ctx.Err() == nil:
		out.Error = strings.ToValidUTF8(e.Message, "?")
	default:
		out.Error = "it did not respond"
	}
}

// ForPeer returns the report of this region for a peer with which some tenants are linked.
func (r Reporter) ForPeer(ctx context.Context, tenants []uint32) *pb.RegionReadiness {
	linked := func(id uint32) bool { return id != 0 && slices.Contains(tenants, id) }
	out := r.own(ctx, inventory{r.Views.View(), linked, func(registry.Ref) bool { return false }, r.federated(tenants)})
	r.addBackup(ctx, out)
	return out
}

// addBackup adds the age of the newest backup. A manual backup is known only to the node that made it.
// The errors are fixed texts, because peers receive them.
func (r Reporter) addBackup(ctx context.Context, out *pb.RegionReadiness) {
	ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
	defer cancel()
	nodes := r.Views.View().Nodes()
	surveys := make([]*pb.NodeSurvey, len(nodes))
	var calls sync.WaitGroup
	for i, n := range nodes {
		calls.Go(func() {
			survey := &pb.NodeSurvey{}
			if body, err := r.Region.Call(ctx, n.GetName(), noderpc.Survey, nil); err == nil && proto.Unmarshal(body, survey) == nil {
				surveys[i] = survey
			}
		})
	}
	note := func(at *timestamppb.Timestamp) {
		if age := max(0, time.Since(at.AsTime())); at.GetSeconds() > 0 && (out.BackupAge == nil || age < out.BackupAge.AsDuration()) {
			out.BackupAge = durationpb.New(age)
		}
	}
	if r.Schedules != nil {
		status, err := r.Schedules.Status(ctx)
		if err != nil {
			out.BackupError = "the status of its backup schedules is unavailable"
		}
		for _, s := range status.GetSchedules() {
			note(s.GetLastFull())
			note(s.GetCoveredUntil())
		}
	}
	calls.Wait()
	for _, s := range surveys {
		if note(s.GetStatus().GetBackup().GetLast()); s == nil && out.BackupError == "" {
			out.BackupError = "one of its nodes did not report its manual backups"
		}
	}
}
