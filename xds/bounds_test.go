package xds

import (
	"fmt"
	"strings"
	"testing"

	"supercluster/xds/ir"
)

// The pending data of a client stays bounded while it does not answer, or rejects what must come first.
func TestBounds(t *testing.T) {
	const rounds = 200
	flap := func(d *driver) {
		for range rounds {
			d.registry.Deregister(d.t, "api", 9002)
			d.publish()
			d.registry.Register(d.t, "api", 9002)
			d.publish()
		}
	}
	tests := []struct {
		name  string
		delta bool
		run   func(d *driver)
	}{
		{"a service comes and goes, and nothing is acknowledged", true, flap},
		{"a service comes and goes, and nothing is acknowledged in the state of the world", false, flap},
		{"names are asked for again and again", true, func(d *driver) {
			for range rounds {
				d.send(cds, add("api", "web"))
			}
		}},
		{"names are given up below a wildcard that were never asked for", true, func(d *driver) {
			for n := range rounds {
				d.send(cds, drops(fmt.Sprint("s", n)))
			}
		}},
		{"names are asked for and given up below a wildcard", true, func(d *driver) {
			d.limits.Names = 3
			for n := range rounds {
				name := fmt.Sprint("s", n)
				if err := d.trySend(cds, add(name), drops(name)); err != nil {
					if !strings.Contains(err.Error(), "more than 3 names") {
						d.t.Fatalf("refused for %v", err)
					}
					return
				}
			}
		}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			d := newBench(t, shop(t)).connect(ir.RoleEdge, tt.delta)
			if tt.delta {
				d.send(cds)
			} else {
				d.want(cds)
			}
			d.expect("cluster [api web]")
			tt.run(d)
			sub := &d.s.subscriptions[cds]
			if n := len(sub.dirty.list) + len(sub.gone.list) + len(sub.forced.list); n > 3*minCompact {
				t.Errorf("%d are to be said after %d rounds", n, rounds)
			}
		})
	}
}

// A proxy that rejects its routes keeps deleted clusters, up to maxHeldRemovals. One that has not answered keeps all
// of them.
func TestBounds_PendingRemovals(t *testing.T) {
	d := newBench(t, shop(t)).connect(ir.RoleSidecar, true)
	d.send(cds)
	d.send(lds)
	d.send(rds, add("sidecar.default.hosts"))
	d.settle()
	for n := range maxHeldRemovals {
		d.registry.Register(t, fmt.Sprint("s", n), 9100)
	}
	d.publish()
	d.settle()
	for n := range maxHeldRemovals {
		d.registry.Deregister(t, fmt.Sprint("s", n), 9100)
	}
	d.registry.Deregister(t, "api", 9002)
	d.publish()
	d.expect("route [sidecar.default.hosts]")
	d.nothing()
	d.nack(rds)
	if a := d.next(); a == nil || a.typ != cds || len(a.removed) != maxHeldRemovals+1 {
		t.Errorf("after the routes were rejected: %.100s", a)
	}
}
