package meshca

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/test/testutil/bubble"
	"supercluster/test/testutil/testring"
)

func TestRotate_WaitsForProxiesNodesAndPeers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, n1 := newSite(t)
		n2, first, mesh := s.start("n2"), s.issue(n1), s.peerMesh(2)
		s.describe(2, "dc2", mesh)
		s.describe(3, "old", nil)
		n2.held = []Held{{"db-1", n2.Trust()}}
		id := s.rotate(n2, &pb.RotateMeshCARequest{}).GetId()
		if again := s.rotate(n1, &pb.RotateMeshCARequest{}).GetId(); again != id {
			t.Errorf("a repeated request started %s besides %s", again, id)
		}

		mesh.Acknowledged = map[string]uint64{ownID: n1.current.Load().ca.GetSequence()}
		s.describe(2, "dc2", mesh)
		s.pass(n1, time.Minute)
		s.want(n1, "active published", "proxy db-1 on node n2")

		n2.held[0].Trust = n2.Trust()
		n2.ring.Down.Store(true)
		s.pass(n1, time.Minute)
		s.want(n1, "active published", "node n2 (no response)")

		n2.ring.Down.Store(false)
		mesh.Acknowledged[ownID]--
		s.describe(2, "dc2", mesh)
		s.pass(n1, time.Minute)
		s.want(n1, "active published", "region dc2")

		mesh.Acknowledged[ownID]++
		s.describe(2, "dc2", mesh)
		n1 = s.start("n1")
		s.pass(n1, maxSettling-time.Second)
		if s.issue(n2).Authority != first.Authority {
			t.Error("the new CA signs before the settling time has passed")
		}
		s.pass(n2, maxSettling)
		s.want(n1, "retired active")
		if s.issue(n1).Authority != id || inState(n1.current.Load().ca, retired).GetSealedKey() != nil {
			t.Error("the retired CA can still sign")
		}
		s.must(verify(first.Chain, n1.roots(), time.Now()))
	})
}

func TestRotate_RetiredRootOutlastsTheLongestLeaf(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, n1 := newSite(t)
		s.issue(n1)
		long := s.issue(s.start("n2", func(c *Config) { c.LeafTTL = 10 * time.Hour }))
		for range 2 {
			s.rotate(n1, &pb.RotateMeshCARequest{})
			s.pass(n1, time.Minute)
		}
		s.want(n1, "retired retired active")
		s.pass(n1, time.Until(long.NotAfter))
		s.want(n1, "retired active")
		s.must(verify(long.Chain, n1.roots(), time.Now()))
		s.pass(n1, 10*time.Minute)
		s.want(n1, "active")
	})
}

func TestRotate_AutomaticallyAndAtTheDeadline(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, n := newSite(t)
		s.issue(n)
		n.held = []Held{{"stuck", n.Trust()}}
		s.pass(n, 59*day)
		s.want(n, "active")
		s.pass(n, day)
		s.pass(n, day-time.Second)
		s.want(n, "active published", "proxy stuck")
		s.pass(n, time.Second)
		s.want(n, "retired active", "has not been acknowledged everywhere")
		n.held = nil
		s.pass(n, time.Minute)
		if inState(n.current.Load().ca, active).GetUnconfirmed() {
			t.Error("the alert remains after the proxy has gone")
		}
	})
}

func TestRotate_ToTheDomainOfANewIdentity(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, _ := newSite(t)
		anonymous := func(c *Config) { c.RegionID, c.Publish = "", nil }
		n1, n2 := s.start("n1", anonymous), s.start("n2", anonymous)
		first := s.issue(n1)
		n1 = s.start("n1")
		s.describe(2, "dc2", nil)
		s.pass(n1, 0)
		s.pass(n1, time.Minute)
		s.pass(n2, time.Minute) // a leader without the identity does not change back
		s.want(n1, "retired active")
		if ids := n2.Trust().IDs(web); s.issue(n2).ID != web.ID(domainOf(1)) || len(ids) != 2 || !strings.Contains(strings.Join(ids, " "), first.ID) {
			t.Errorf("the IDs are %v", ids)
		}
		if domains := n1.current.Load().document.GetDomains(); len(domains) != 1 || domains[0].GetName() != domainOf(1) {
			t.Errorf("peers receive %v", domains)
		}
	})
}

func TestRotate_Options(t *testing.T) {
	s, n := newSite(t)
	rejects := func(req *pb.RotateMeshCARequest, kind fault.Kind, text string) {
		t.Helper()
		_, err := n.Rotate(t.Context(), req, record.Writer{})
		testring.WantError(t, err, kind, text)
	}
	first := s.issue(n)
	rejects(&pb.RotateMeshCARequest{Cancel: true}, fault.Conflict, "no rotation")
	rejects(&pb.RotateMeshCARequest{Distrust: true}, fault.Conflict, "no retired certificate")
	rejects(&pb.RotateMeshCARequest{Csr: true, Force: true}, fault.Invalid, "cannot be combined")
	rejects(&pb.RotateMeshCARequest{Key: "k"}, fault.Invalid, "requires certificate")
	s.rotate(n, &pb.RotateMeshCARequest{})
	s.rotate(n, &pb.RotateMeshCARequest{Cancel: true})
	s.want(n, "active", first.Authority)
	for range maxRoots - 1 {
		s.rotate(n, &pb.RotateMeshCARequest{Force: true})
	}
	rejects(&pb.RotateMeshCARequest{}, fault.Conflict, "16 trusted certificates")
	last := s.issue(n)
	s.rotate(n, &pb.RotateMeshCARequest{Force: true, Distrust: true})
	s.want(n, "active")
	if verify(first.Chain, n.roots(), time.Now()) == nil || verify(last.Chain, n.roots(), time.Now()) == nil {
		t.Error("a distrusted CA is still trusted")
	}
}

func TestRotate_NotBeforeItIsValid(t *testing.T) {
	for _, ahead := range []time.Duration{3 * day, 365 * day} {
		bubble.Test(t, func(t *testing.T) {
			s, n := newSite(t)
			first := s.issue(n)
			_, err := n.update(t.Context(), automatic, func(ca *pb.StoredMeshCA, now time.Time) error {
				return n.publishRoot(t.Context(), ca, now.Add(ahead))
			})
			s.must(err)
			s.pass(n, 2*day)
			s.want(n, "active published", "the new CA to become valid at")
			_, err = n.Rotate(t.Context(), &pb.RotateMeshCARequest{Force: true}, record.Writer{})
			testring.WantError(t, err, fault.Conflict, "not valid until")
			s.pass(n, min(ahead, 60*day)) // one that is valid too late gives way to the automatic rotation
			s.pass(n, time.Minute)
			s.want(n, "retired active")
			if s.issue(n).Authority == first.Authority {
				t.Error("the rotation has not completed")
			}
		})
	}
}

func TestRotate_RepeatedRequestChangesNothing(t *testing.T) {
	s, n := newSite(t)
	s.issue(n)
	s.rotate(n, &pb.RotateMeshCARequest{Csr: true})
	requests := []*pb.RotateMeshCARequest{{}, {}, {Cancel: true}, {Cancel: true}, {Force: true}, {Distrust: true}, {Force: true, Distrust: true}}
	var ids []string
	for i, req := range requests {
		req.Options = &pb.WriteOptions{RequestId: strconv.Itoa(i)}
		ids = append(ids, s.rotate(n, req).GetId())
		before := n.current.Load().ca
		for j, id := range ids {
			if again := s.rotate(n, requests[j]).GetId(); again != id || !proto.Equal(before, n.current.Load().ca) {
				t.Fatalf("after request %d, repeating request %d returned %q instead of %q, or changed the CA", i, j, again, id)
			}
		}
	}
	failing := &pb.RotateMeshCARequest{Cancel: true, Options: &pb.WriteOptions{RequestId: "failing"}}
	for range 2 {
		_, err := n.Rotate(t.Context(), failing, record.Writer{})
		testring.WantError(t, err, fault.Conflict, "no rotation")
	}
}

func TestRotate_DistrustDiscardsAllKeys(t *testing.T) {
	s, n := newSite(t)
	s.issue(n)
	s.rotate(n, &pb.RotateMeshCARequest{Csr: true})
	leaked := s.rotate(n, &pb.RotateMeshCARequest{}).GetId()
	s.rotate(n, &pb.RotateMeshCARequest{Force: true, Distrust: true})
	if s.want(n, "active"); s.issue(n).Authority == leaked {
		t.Error("the published CA has become active")
	}
}
