package federation

import (
	"testing"
	"time"

	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
	"supercluster/test/testutil/bubble"
)

func TestAwaitedHome_OnlyWherePoliciesCanBe(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 20*time.Millisecond)
		defer w.close()
		a, b := w.region("alpha"), w.region("beta")
		w.cut(a, b)
		a.knows(b)
		a.links(b)
		a.federate(a)
		for _, tt := range []struct{ prefix, want string }{{"app/", ""}, {"app.", ""}, {"web-", "beta"}} {
			a.place(tt.prefix, b)
			time.Sleep(time.Second)
			v, err := loadView(a)
			if err != nil {
				t.Fatal(err)
			}
			if got, err := a.servers[0].fed.AwaitedHome(v, registry.NamespaceOf("default", "default")); got != tt.want || err != nil {
				t.Errorf("with the prefix %q: got %q, %v; want %q", tt.prefix, got, err, tt.want)
			}
		}
	})
}

func loadView(s *site) (*registry.View, error) {
	builder := registry.NewBuilder(s.name)
	err := state.Load(s.store.pin(), registry.Kinds(), func(r record.Record) error { builder.Add(r); return nil })
	return builder.View(record.Positions{}), err
}
