package meshca

import (
	"bytes"
	"sync"
	"testing"
	"time"

	"github.com/spiffe/go-spiffe/v2/svid/x509svid"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/workload"
	"supercluster/secrets/keyring"
	"supercluster/test/testutil/bubble"
	"supercluster/test/testutil/testring"
)

func TestIssue_ValidSVIDWithinClockSkew(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, n := newSite(t)
		if n.Trust() != nil || len(s.Records(record.KindAuthority)) > 0 {
			t.Fatal("the CA exists before it is needed")
		}
		leaf, now := s.issue(n), time.Now()
		svid, err := x509svid.Parse([]byte(leaf.Chain), []byte(leaf.Key))
		s.must(err)
		if want := web.ID(domainOf(1)); svid.ID.String() != want || leaf.ID != want || leaf.Authority != n.Trust().Authority {
			t.Errorf("got %s from %s", svid.ID, leaf.Authority)
		}
		for skew, valid := range map[time.Duration]bool{-6 * time.Minute: false, -5 * time.Minute: true, time.Hour: true, time.Hour + time.Second: false} {
			if err := verify(leaf.Chain, n.roots(), now.Add(skew)); (err == nil) != valid {
				t.Errorf("with a clock offset of %s: %v", skew, err)
			}
		}
		renewals := map[time.Duration]bool{}
		for range 20 {
			after := s.issue(n).RenewAt.Sub(now)
			if renewals[after] = true; after < 27*time.Minute || after > 30*time.Minute {
				t.Errorf("renewed after %s", after)
			}
		}
		if len(renewals) < 10 {
			t.Errorf("no jitter: %v", renewals)
		}
		_, err = n.Issue(t.Context(), workload.Name{Tenant: "default", Namespace: "default", Name: "web/../db"})
		testring.WantError(t, err, fault.Invalid, "not a valid workload identity")
	})
}

func TestIssue_NodesCreateOneCA(t *testing.T) {
	s, n := newSite(t)
	nodes := []*node{n, s.start("n2"), s.start("n3")}
	var all sync.WaitGroup
	leaves := make([]workload.Leaf, 12)
	for i := range leaves {
		all.Go(func() { leaves[i], _ = nodes[i%3].Issue(t.Context(), web) })
	}
	all.Wait()
	s.want(n, "active")
	for _, leaf := range leaves {
		s.must(verify(leaf.Chain, n.roots(), time.Now()))
	}
	key, err := n.open(t.Context(), inState(n.current.Load().ca, active))
	s.must(err)
	for _, rec := range s.Records(record.KindAuthority) {
		if bytes.Contains(rec.Value, keyDER(t, key)) {
			t.Error("the key is stored in the clear")
		}
	}
}

func TestIssue_NeverOutlivesTheCA(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, n := newSite(t)
		s.issue(n)
		_, until, _ := n.Validity()
		time.Sleep(time.Until(until) - 10*time.Minute)
		if leaf := s.issue(n); !leaf.NotAfter.Equal(until) || time.Until(leaf.RenewAt) > 5*time.Minute {
			t.Errorf("the leaf ends at %s and is renewed at %s; the CA ends at %s", leaf.NotAfter, leaf.RenewAt, until)
		}
		time.Sleep(time.Hour)
		_, err := n.Issue(t.Context(), web)
		testring.WantError(t, err, fault.Unavailable, "expired at "+stamp(until)+", and the clock of this node shows "+stamp(time.Now()))
		s.pass(n, 0)
		s.must(verify(s.issue(n).Chain, n.roots(), time.Now()))
	})
}

func TestIssue_CANotYetValid(t *testing.T) {
	s, n := newSite(t)
	_, err := n.update(t.Context(), automatic, func(ca *pb.StoredMeshCA, now time.Time) error {
		return n.publishRoot(t.Context(), ca, now.Add(2*time.Hour))
	})
	s.must(err)
	_, err = n.Issue(t.Context(), web)
	testring.WantError(t, err, fault.Unavailable, "not valid until")
	s.want(n, "active", "but the clock of this node shows")
	s.pass(n, 0)
	s.issue(n)
}

func TestIssue_KeyRing(t *testing.T) {
	s, n := newSite(t)
	first := s.issue(n)

	begun, err := n.ring.BeginMaster(t.Context())
	s.must(err)
	_, _, err = n.ring.RewrapKeys(t.Context(), time.Now().Add(time.Minute))
	s.must(err)
	_, err = n.ring.FinishMaster(t.Context(), begun.Version)
	s.must(err)
	if leaf := s.issue(s.start("n1")); leaf.Authority != first.Authority {
		t.Error("a new master key changed the CA")
	}

	s.keys = keyring.Keys{Key: testring.NewKey()}
	n = s.start("n1")
	_, err = n.Issue(t.Context(), web)
	testring.WantError(t, err, fault.Sealed, "secrets.key")
	s.pass(n, 0)
	s.want(n, "active")
	s.must(verify(first.Chain, n.roots(), time.Now()))

	_, err = n.ring.Replace(t.Context(), nil, nil)
	s.must(err)
	s.pass(n, 0)
	s.want(n, "retired active")
	for _, leaf := range []workload.Leaf{first, s.issue(n)} {
		s.must(verify(leaf.Chain, n.roots(), time.Now()))
	}
}
