package sweep

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/rbac"
	"supercluster/test/testutil/bubble"
)

// store applies transactions to a map of records, without their comparisons. It has no tenants, so
// every record that is not region-wide belongs to a deleted one.
type store struct {
	mu      sync.Mutex
	records map[record.Key]record.Record
	view    *registry.View
	changes int
	leader  bool
}

func (s *store) apply(txn *record.Txn) {
	for _, op := range txn.Then {
		if op.Type == record.TxnPut {
			s.records[op.Key] = record.Record{Key: op.Key, Value: op.Value}
		} else {
			delete(s.records, op.Key)
		}
	}
	s.view = registry.Build("dc1", record.Positions{}, maps.Values(s.records))
}

func (s *store) Change(_ context.Context, _ *core.Caller, _ *pb.WriteOptions, build func(*registry.View, *record.Txn) error) (record.Result, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.changes++
	txn := rbac.NewTxn()
	if err := build(s.view, txn); err != nil {
		return record.Result{}, err
	}
	if len(txn.Then) > record.MaxOps {
		return record.Result{}, fmt.Errorf("the transaction has %d operations", len(txn.Then))
	}
	s.apply(txn)
	return record.Result{}, nil
}

func locked[T any](s *store, get func() T) func() T {
	return func() T {
		s.mu.Lock()
		defer s.mu.Unlock()
		return get()
	}
}

func newStore(t *testing.T) *store {
	const deletedTenant = 7
	in := func(d time.Duration) *timestamppb.Timestamp { return timestamppb.New(time.Now().Add(d)) }
	tokens := []*pb.StoredToken{{Name: "forever"}, {Name: "day", Expires: in(24 * time.Hour)}, {Login: &pb.Identity{Name: "oidc:a/b"}, Expires: in(time.Hour)}}
	for i := range record.MaxOps {
		tokens = append(tokens, &pb.StoredToken{Name: fmt.Sprint("orphan", i), TenantId: deletedTenant})
	}
	policy, txn := rbac.Empty("dc1"), rbac.NewTxn()
	for _, stored := range tokens {
		if err := policy.AddToken(txn, core.NewToken(), stored); err != nil {
			t.Fatal(err)
		}
	}
	if err := policy.AddAdministrator(txn, core.NewToken(), &pb.StoredToken{Expires: in(100 * time.Hour)}, nil); err != nil {
		t.Fatal(err)
	}
	for _, key := range []record.Key{rbac.Key(record.KindRole, deletedTenant, "a"), rbac.Key(record.KindBinding, deletedTenant, "a")} {
		txn.Then = append(txn.Then, record.TxnOp{Type: record.TxnPut, Key: key})
	}
	s := &store{records: map[record.Key]record.Record{}}
	s.apply(txn)
	return s
}

func TestRun_RemovesOnlyWhatHasNoEffect(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newStore(t)
		go Run(t.Context(), Config{
			Grants: s, View: locked(s, func() *registry.View { return s.view }), IsLeader: locked(s, func() bool { return s.leader }),
			Log: slog.New(slog.DiscardHandler),
		})
		// A named token has two records. The administrator also has a binding.
		for _, step := range []struct {
			what             string
			wait             time.Duration
			records, changes int
		}{
			{"on a follower", interval, 2*record.MaxOps + 10, 0},
			{"the deleted tenant, in batches", interval, 8, 5},
			{"a login that has just expired", time.Hour, 8, 5},
			{"the login", keepLogins, 7, 6},
			{"a token that has just expired", 24 * time.Hour, 7, 6},
			{"the token", keepTokens, 5, 7},
		} {
			time.Sleep(step.wait)
			synctest.Wait()
			s.mu.Lock()
			if len(s.records) != step.records || s.changes != step.changes {
				t.Errorf("%s: %d records after %d changes, want %d after %d", step.what, len(s.records), s.changes, step.records, step.changes)
			}
			s.leader = true
			s.mu.Unlock()
		}
	})
}

func TestMetrics(t *testing.T) {
	policy := newStore(t).view.Policy()
	expiry := func(name string) float64 {
		token, _ := policy.TokenNamed(rbac.RegionID, name)
		return float64(token.GetExpires().GetSeconds())
	}
	var got []census
	var administrator []float64
	for _, after := range []time.Duration{0, 25 * time.Hour, 101 * time.Hour} {
		got = append(got, takeCensus(policy, time.Now().Add(after)))
		administrator = append(administrator, administratorExpiry(policy, time.Now().Add(after)))
	}
	want := []census{{3, 1, record.MaxOps, expiry("day")}, {2, 0, record.MaxOps + 2, expiry("admin")}, {1, 0, record.MaxOps + 3, math.Inf(1)}}
	if !slices.Equal(got, want) || !slices.Equal(administrator, []float64{expiry("admin"), expiry("admin"), 0}) {
		t.Errorf("census %v, want %v; administrator %v", got, want, administrator)
	}
}
