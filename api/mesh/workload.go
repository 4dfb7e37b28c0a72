package mesh

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/valid"
	"supercluster/registry/workload"
)

// Limits on the calls of GetTrustBundle that wait for a change.
const (
	maxBundleWait    = time.Minute
	maxBundleWaiters = 20_000
	// deadlineMargin is the time that is left for the response before the deadline of a call.
	deadlineMargin = 250 * time.Millisecond
)

// WorkloadService implements pb.WorkloadServiceServer.
type WorkloadService struct {
	pb.UnimplementedWorkloadServiceServer
	Core *core.Core
	Parts
	// Stopping is closed when the node begins to stop, which ends the calls that wait.
	Stopping <-chan struct{}

	waiters atomic.Int64
}

// IssueCertificate signs the public key of a request for the service that the caller may assume.
func (s *WorkloadService) IssueCertificate(ctx context.Context, req *pb.IssueCertificateRequest) (*pb.IssueCertificateResponse, error) {
	name, err := s.workloadOf(ctx, req)
	if err != nil {
		return nil, err
	}
	public, err := requestedKey(req.GetCsr())
	if err != nil {
		return nil, err
	}
	if s.CA == nil {
		return nil, errNoWorkloadCA()
	}
	leaf, err := s.CA.Sign(ctx, name, public)
	if err != nil {
		return nil, err
	}
	return &pb.IssueCertificateResponse{
		Id: leaf.ID, Chain: leaf.Chain, Authority: leaf.Authority,
		NotBefore: timestamppb.New(leaf.NotBefore), NotAfter: timestamppb.New(leaf.NotAfter),
		RenewAfter: durationpb.New(max(time.Until(leaf.RenewAt), 0)),
	}, nil
}

// workloadOf returns the workload that a request names, if the caller may assume it.
func (s *WorkloadService) workloadOf(ctx context.Context, req *pb.IssueCertificateRequest) (workload.Name, error) {
	c := core.CallFrom(ctx)
	in := registry.NamespaceOf(c.Principal.DefaultScope(access.VerbAssume, access.KindWorkload, req.GetTenant(), req.GetNamespace()))
	name := workload.Name{Tenant: in.Tenant, Namespace: in.Namespace, Name: req.GetService()}
	if err := c.Decide(core.On(access.VerbAssume, access.KindWorkload, in.Tenant, in.Namespace, name.Name)); err != nil {
		return name, err
	}
	if c.Forwarded() {
		return name, fault.New(fault.Denied, "a caller from another region cannot obtain the workload identities of this region").
			WithHint("request the certificate in the caller's own region")
	}
	if err := valid.Label("service", name.Name); err != nil {
		return name, err
	}
	return core.Find(ctx, s.Core.Reads, func(v *registry.View) (workload.Name, error) {
		if _, _, ok := v.NamespaceIDs(in.Tenant, in.Namespace); !ok {
			return name, fault.New(fault.NotFound, "there is no namespace %s in tenant %s", valid.Quote(in.Namespace), valid.Quote(in.Tenant))
		}
		return name, nil
	})
}

func errNoWorkloadCA() error {
	return fault.New(fault.Unsupported, "this server cannot issue workload certificates").WithHint("set secrets.key on all servers of the region")
}

// GetTrustBundle returns the roots of all trust domains. It has none until the region has a CA.
func (s *WorkloadService) GetTrustBundle(ctx context.Context, req *pb.GetTrustBundleRequest) (*pb.GetTrustBundleResponse, error) {
	wait := req.GetWait().AsDuration()
	switch {
	case wait < 0 || wait > maxBundleWait:
		return nil, fault.Field("wait", "%s is not between 0 and %s", wait, maxBundleWait)
	case s.CA == nil:
		return nil, errNoWorkloadCA()
	}
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(deadline)-deadlineMargin)
	}
	if resp := bundleOf(s.CA.Trust()); wait <= 0 || resp.GetVersion() != req.GetVersion() {
		return resp, nil
	}
	return s.awaitBundle(ctx, req.GetVersion(), wait)
}

// awaitBundle returns the bundle once its version differs, or after a time.
func (s *WorkloadService) awaitBundle(ctx context.Context, version string, wait time.Duration) (*pb.GetTrustBundleResponse, error) {
	defer s.waiters.Add(-1)
	if s.waiters.Add(1) > maxBundleWaiters {
		return nil, fault.New(fault.Busy, "%d calls are waiting for the trust bundle on this server, which is the limit", maxBundleWaiters).WithRetryAfter(time.Second)
	}
	timer := time.NewTimer(wait)
	defer timer.Stop()
	for {
		changed := s.CA.TrustChanged()
		resp := bundleOf(s.CA.Trust())
		if resp.GetVersion() != version {
			return resp, nil
		}
		select {
		case <-changed:
		case <-timer.C:
			return resp, nil
		case <-s.Stopping:
			return resp, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// bundleOf describes a trust. The version depends only on the content, so all nodes agree on it.
func bundleOf(trust *workload.Trust) *pb.GetTrustBundleResponse {
	resp := &pb.GetTrustBundleResponse{}
	if trust != nil {
		resp.Authority = trust.Authority
	}
	content := []byte(resp.GetAuthority())
	for _, d := range trust.All() {
		resp.Bundles = append(resp.Bundles, &pb.TrustBundle{TrustDomain: d.Name, Region: d.Region, Local: d.Local, Roots: d.Roots})
		content = fmt.Appendf(content, "\x00%s\x00%s\x00%t\x00%s", d.Name, d.Region, d.Local, d.Roots)
	}
	sum := sha256.Sum256(content)
	resp.Version = hex.EncodeToString(sum[:12])
	return resp
}
