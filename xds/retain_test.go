package xds

import (
	"fmt"
	"testing"

	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// asks adds names to a client's subscription.
func (d *driver) asks(t resources.Type, names ...string) {
	d.t.Helper()
	if d.delta {
		d.send(t, add(names...))
	} else {
		d.want(t, append(d.names[t], names...)...)
	}
}

// The listener, routes and cluster of a deleted service stay for the gRPC clients that name them, and for no others.
func TestRetain(t *testing.T) {
	tests := []struct {
		duty string
		run  func(t *testing.T, d *driver)
	}{
		{"it comes back", func(_ *testing.T, d *driver) {
			d.registry.Register(d.t, "web", 9001)
			d.publish()
			for _, typ := range []string{"cluster", "endpoint", "listener", "route"} {
				d.expectAcked(typ + " [web]")
			}
			d.nothing()
		}},
		{"it comes back changed: what changed is sent", func(t *testing.T, d *driver) {
			other, err := resources.GRPCCluster(ir.Cluster{Name: "web"}, false)
			if err != nil {
				t.Fatal(err)
			}
			other.Version++
			d.cache.publish(d.s.tenant, batch{puts: []put{{typ: cds, res: other}}})
			d.expectAcked("cluster [web]")
			d.nothing()
		}},
		{"another client that names it has it too", func(_ *testing.T, d *driver) {
			late := d.connect(ir.RoleGRPC, d.delta)
			late.asks(lds, "web")
			late.expectAcked("listener [web]")
			late.disconnect()
			d.nothing()
		}},
		{"it is forgotten when the last client gives it up", func(t *testing.T, d *driver) {
			late := d.connect(ir.RoleGRPC, d.delta)
			late.asks(lds, "web")
			late.disconnect()
			for typ := range d.s.subscriptions {
				if d.delta {
					d.send(resources.Type(typ), drops("web"))
				} else {
					d.want(resources.Type(typ))
				}
			}
			forgotten(t, d, "web")
		}},
		{"it is forgotten when the last client goes", func(t *testing.T, d *driver) {
			d.disconnect()
			forgotten(t, d, "web")
		}},
	}
	for _, tt := range tests {
		for _, delta := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, delta %v", tt.duty, delta), func(t *testing.T) {
				d := newBench(t, shop(t)).connect(ir.RoleGRPC, delta)
				for typ := range d.s.subscriptions {
					d.asks(resources.Type(typ), "web")
				}
				d.settle()
				d.registry.Deregister(t, "web", 9001)
				d.publish()
				d.expectAcked("endpoint [web]") // empty
				d.nothing()
				tt.run(t, d)
			})
		}
	}
}

// forgotten checks that the cache has no entry of a service.
func forgotten(t *testing.T, d *driver, service string) {
	t.Helper()
	for typ := range d.s.tenant.tables {
		if _, ok := d.s.tenant.tables[typ].entries[service]; ok {
			t.Errorf("its %s is left", resources.Type(typ))
		}
	}
}

// A client that has a service from another server keeps it if it connects here while the service is gone. A new
// client learns that there is no such service.
func TestRetain_FromAnotherServer(t *testing.T) {
	b := newBench(t, shop(t))
	fresh, d := b.connect(ir.RoleGRPC, false), b.connect(ir.RoleGRPC, false)
	fresh.want(lds, "away")
	fresh.expectAcked("listener []")
	d.resumes = true
	for _, typ := range []resources.Type{lds, rds, cds, eds} {
		d.want(typ, "away")
		d.expectAcked(typ.String() + " [away]")
	}
	b.registry.Register(t, "away", 9010)
	b.publish()
	fresh.expectAcked("listener [away]")
	d.settle()
	fresh.disconnect()
	d.disconnect()
	b.registry.Deregister(t, "away", 9010)
	b.publish()
	forgotten(t, d, "away")
}
