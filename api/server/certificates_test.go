//go:build integration

package server

import (
	"context"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/noderpc"
)

// TestMembers_Certificates: n2 answers no question before it has both, so that a list of members that asks one after the
// other would lack an answer; n3 is of a version that does not know about certificates, and says so.
func TestMembers_Certificates(t *testing.T) {
	own := &pb.Certificate{Use: "server", NotAfter: timestamppb.New(time.Unix(1e9, 0))}
	h := newHarness(t, func(c *Config) {
		c.Certificates = func() []*pb.Certificate { return []*pb.Certificate{{Use: "client-ca"}, own} }
	})
	h.region.peers["n2"], h.region.peers["n3"] = nil, nil
	var both sync.WaitGroup
	both.Add(2)
	h.region.call = func(ctx context.Context, node string, method uint8) ([]byte, error) {
		if node == "n3" {
			return nil, fault.New(fault.Unsupported, "node %q does not support method %d", node, method)
		}
		both.Done()
		asked := make(chan struct{})
		go func() { both.Wait(); close(asked) }()
		select {
		case <-asked:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		if method == noderpc.Proxies {
			return proto.Marshal(&pb.ListProxiesResponse{Proxies: []*pb.Proxy{{Id: "edge-1", Node: "n2"}}})
		}
		return h.HandleCertificate(ctx, "n1", nil)
	}
	r, err := h.cluster.ListMembers(t.Context(), &pb.ListMembersRequest{})
	if err != nil || len(r.GetMembers()) != 2 {
		t.Fatalf("%v, %v", r, err)
	}
	for _, m := range r.GetMembers() {
		if !proto.Equal(m.GetCertificate(), own) {
			t.Errorf("%s has the certificate %v, want %v", m.GetNode().GetName(), m.GetCertificate(), own)
		}
	}
	if n := r.GetMembers()[1].GetProxies(); n != 1 {
		t.Errorf("n2 has %d proxies, want 1", n)
	}
	s, err := h.cluster.GetStatus(t.Context(), &pb.GetStatusRequest{})
	if err != nil || len(s.GetCertificates()) != 2 {
		t.Errorf("the status has the certificates %v (%v)", s.GetCertificates(), err)
	}
}
