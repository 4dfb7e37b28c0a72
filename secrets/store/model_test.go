package store

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"testing"
	"time"

	"go.opentelemetry.io/otel/metric/noop"
	"google.golang.org/protobuf/types/known/durationpb"

	"supercluster/internal/base/fault"
	"supercluster/registry/secretspec"
	"supercluster/test/testutil/bubble"
	"supercluster/test/testutil/memregion"
)

// modelSecret is the specification of the versions of one secret. Version n is at index n-1.
type modelSecret struct {
	versions []modelVersion
	keep     int
	ttl      time.Duration
}

type modelVersion struct {
	value                      string
	deleted, destroyed, pruned bool
	expires                    time.Time
}

func (v *modelVersion) expired() bool { return !v.expires.IsZero() && !time.Now().Before(v.expires) }

func (m *modelSecret) expiry() time.Time {
	if m.ttl == 0 {
		return time.Time{}
	}
	return time.Now().Add(m.ttl)
}

// step makes one random change to the store and to the model.
func (m *modelSecret) step(n *node, name string, rng *rand.Rand) {
	op, number := rng.IntN(20), len(m.versions)-rng.IntN(5)
	switch {
	case op < 9 || number < 1 || m.versions[number-1].pruned:
		value := fmt.Sprint(rng.Uint64())
		m.keep, m.ttl = 1+rng.IntN(6), time.Duration(rng.IntN(3))*time.Second
		n.edit(name, func(d *Draft) error {
			if d.Secret.MaxVersions, d.Secret.Ttl = uint32(m.keep), nil; m.ttl > 0 {
				d.Secret.Ttl = durationpb.New(m.ttl)
			}
			return adding(text(value))(d)
		})
		m.versions = append(m.versions, modelVersion{value: value, expires: m.expiry()})
		for i := range len(m.versions) - m.keep {
			m.versions[i].pruned = true
		}
	case op < 12:
		n.edit(name, func(d *Draft) error { d.Delete(secretspec.Version(d.Secret, uint64(number))); return nil })
		m.versions[number-1].deleted = true
	case op < 14:
		n.edit(name, func(d *Draft) error { d.Destroy(secretspec.Version(d.Secret, uint64(number))); return nil })
		m.versions[number-1].destroyed = true
	case op < 19:
		v := &m.versions[number-1]
		err := n.try(name, func(d *Draft) error { return d.Undelete(secretspec.Version(d.Secret, uint64(number))) })
		if (err != nil) != v.destroyed {
			n.t.Fatalf("undelete of %+v: %v", v, err)
		}
		if v.expired() || v.deleted && !v.expires.IsZero() {
			v.expires = m.expiry()
		}
		v.deleted = false
	default:
		n.edit(name, func(d *Draft) error { d.Secret = nil; return nil })
		*m = modelSecret{}
	}
}

func (m *modelSecret) compare(n *node, name string) {
	records := 0
	for i, v := range m.versions {
		value, err := n.read(name, uint64(i+1))
		if gone := v.pruned || v.destroyed || v.deleted || v.expired(); gone != fault.Is(err, fault.NotFound) || !gone && value.GetFields()["password"] != v.value {
			n.t.Fatalf("version %d of %s is %v, %v; want %+v", i+1, name, value, err, v)
		}
		if !v.pruned && !v.destroyed {
			records++
		}
	}
	if got := len(n.records(name)); got != records {
		n.t.Fatalf("%s has %d records, want %d", name, got, records)
	}
	if next, ok := secretspec.NextExpiry(n.stored(name)); ok && time.Since(next) > 2*expireEvery {
		n.t.Fatalf("an expiry of %s has not been written for %s", name, time.Since(next))
	}
}

func runExpirer(t *testing.T, n *node) {
	e, err := NewExpirer(n.Store, n.region, slog.New(slog.NewTextHandler(t.Output(), nil)), noop.NewMeterProvider().Meter(""))
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- e.Run(ctx) }()
	t.Cleanup(func() {
		if stop(); <-done != nil {
			t.Error("Run failed")
		}
	})
}

// The names are prefixes of each other, so a range that is too wide removes another secret's values.
func TestVersions_FollowTheModel(t *testing.T) {
	for seed := range uint64(8) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				n, rng := newNode(t, newRegion(t)), rand.New(rand.NewPCG(seed, 0))
				runExpirer(t, n)
				names := []string{"db", "db/main", "db0"}
				models := make([]modelSecret, len(names))
				for range 200 {
					i := rng.IntN(len(names))
					models[i].step(n, names[i], rng)
					// The odd millisecond keeps the comparison apart from most writes of the Expirer.
					time.Sleep(time.Duration(rng.IntN(3))*expireEvery + time.Millisecond)
					for i := range models {
						models[i].compare(n, names[i])
					}
				}
			})
		})
	}
}

func TestExpirer_OnlyTheLeaderWritesAndOnlyOnce(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n := newNode(t, newRegion(t))
		n.region.Elect("n2")
		runExpirer(t, n)
		for name, ttl := range map[string]time.Duration{"soon": time.Second, "later": time.Hour} {
			n.edit(name, func(d *Draft) error {
				d.Secret.Ttl = durationpb.New(ttl)
				return adding(text("x"))(d)
			})
		}
		before := n.region.View().At().Data
		time.Sleep(time.Minute)
		_, err := n.read("soon", 0)
		if wantKind(t, err, fault.NotFound); n.region.View().At().Data != before {
			t.Error("a follower wrote")
		}
		n.region.Elect(memregion.Node)
		n.keys.sealed.Store(true)
		time.Sleep(time.Minute)
		soon, later := secretspec.Version(n.stored("soon"), 0).GetState(), secretspec.Version(n.stored("later"), 0).GetState()
		if writes := n.region.View().At().Data - before; soon != secretspec.Expired || later != secretspec.Active || writes != 1 {
			t.Errorf("%s and %s after %d writes", soon, later, writes)
		}
		for ref := range n.region.View().ExpiredSecrets(time.Now()) {
			t.Errorf("%s is still in the index", ref)
		}
	})
}
