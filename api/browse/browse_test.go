package browse

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"go.uber.org/goleak"
	"google.golang.org/grpc"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/test/testutil/bubble"
)

// The tests of api/server cover the methods through the API, with real roles.

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// twoTenants returns a view with the tenants a and b, whose IDs are 1 and 2.
func twoTenants() *registry.View {
	var records []record.Record
	for i, tenant := range []string{"a", "b"} {
		id := uint32(i + 1)
		records = append(records,
			record.Record{Key: record.Key{Kind: record.KindTenant, Name: tenant}, Attributes: record.Attributes{Flags: uint64(id)}},
			record.Record{Key: record.Key{Kind: record.KindNamespace, Tenant: id, Name: "default"}, Attributes: record.Attributes{Flags: 1}})
	}
	return registry.Build("dc1", record.Positions{}, slices.Values(records))
}

// writes returns a commit that writes n config entries of a tenant.
func writes(tenant uint32, n int) []record.Commit {
	events := make([]record.Event, n)
	for i := range events {
		key := record.Key{Shard: record.ShardData, Tenant: tenant, Namespace: 1, Kind: record.KindConfig, Name: fmt.Sprint("key", i)}
		events[i] = record.Event{Type: record.EventPut, Record: record.Record{Key: key}}
	}
	return []record.Commit{{Events: events}}
}

func TestPending_OnlyVisibleChangesOverflow(t *testing.T) {
	v, who := twoTenants(), &access.Principal{Role: access.RoleReader, Tenant: "a"}
	p := newPending(who)
	if p.add(v, who, writes(2, 2*maxChanges)); len(p.ready) > 0 {
		t.Error("the changes of another tenant cause a message")
	}
	p.add(v, who, writes(1, maxChanges))
	p.add(v, who, writes(1, maxChanges))
	if msg := p.take(who); msg.GetOverflow() || len(msg.GetChanges()) != maxChanges {
		t.Errorf("overflow %t with %d changes", msg.GetOverflow(), len(msg.GetChanges()))
	}
	p.add(v, who, writes(1, maxChanges+1))
	if msg := p.take(who); !msg.GetOverflow() || len(msg.GetChanges()) != 0 {
		t.Errorf("overflow %t with %d changes", msg.GetOverflow(), len(msg.GetChanges()))
	}
	p.add(v, who, writes(1, 1))
	if msg := p.take(&access.Principal{}); !msg.GetRightsChanged() || len(msg.GetChanges()) != 0 {
		t.Errorf("after a change of roles: %v", msg)
	}
}

func TestPace(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		start, ready := time.Now(), make(chan struct{}, 1)
		var sent []int64
		time.AfterFunc(10*time.Millisecond, func() { ready <- struct{}{} })
		time.AfterFunc(350*time.Millisecond, func() { ready <- struct{}{} })
		err := pace(ctx, ready, func() error {
			sent = append(sent, time.Since(start).Milliseconds())
			return nil
		})
		if want := []int64{0, 100, 350, 1850}; err == nil || !slices.Equal(sent, want) {
			t.Errorf("sent after %v ms, want %v; %v", sent, want, err)
		}
	})
}

// stalled is a stream whose client does not read.
type stalled struct {
	grpc.ServerStream
	closed <-chan struct{}
}

func (s stalled) Send(*pb.WatchChangesResponse) error {
	<-s.closed
	return nil
}

func TestSend_GivesUpOnSlowClient(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := &Service{SendTimeout: time.Second}
		if err := s.send(t.Context(), stalled{closed: t.Context().Done()}, nil); !fault.Is(err, fault.SlowConsumer) {
			t.Error(err)
		}
	})
}

// endless is a store whose config entries never end. Each read of them takes some time.
type endless struct {
	core.Region
	delay time.Duration
	reads int
}

func (e *endless) Range(_ context.Context, rng record.Range, _ uint64, _ record.Level) (res record.RangeResult, _ record.Freshness, _ error) {
	if rng.Kind == record.KindConfig {
		time.Sleep(e.delay)
		e.reads++
		res.Records, res.More = slices.Repeat([]record.Record{{Key: record.Key{Kind: rng.Kind, Name: fmt.Sprint("key", e.reads)}}}, rng.Limit), true
	}
	return res, record.Freshness{}, nil
}

func TestSearch_IsBounded(t *testing.T) {
	for delay, reads := range map[time.Duration]int{0: 10, 400 * time.Millisecond: 3} {
		bubble.Test(t, func(t *testing.T) {
			store := &endless{delay: delay}
			q := &search{who: &access.Principal{Role: access.RoleDev}, view: twoTenants(), region: store, found: newRanking("key", 2)}
			if err := q.run(t.Context(), 10*keysPerRead); err != nil || !q.incomplete || store.reads != reads || len(q.found.results()) != 2 {
				t.Errorf("reads of %s: incomplete %t after %d reads, with %v; %v", delay, q.incomplete, store.reads, q.found.results(), err)
			}
		})
	}
}
