package xds

import (
	"fmt"
	"testing"

	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/test/testutil/testxds"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// A change of one service sends a mesh gateway only that service.
func TestMeshGateway_GetsOnlyWhatChanged(t *testing.T) {
	r := newRegistry(t)
	for n := range 20 {
		r.Register(t, fmt.Sprint("s", n), 1, withSidecarPort(21000+n))
	}
	b := newBench(t, r)
	c, err := identify(testxds.Node(ir.RoleMeshGateway), access.Principal{}, &b.limits)
	if err != nil {
		t.Fatal(err)
	}
	c.discoverable = map[string]bool{registry.DefaultNamespace: true}
	a, err := b.attach(c)
	if err != nil {
		t.Fatal(err)
	}
	defer a.release()
	before := b.pub.stats.changed.Load()
	r.Register(t, "s1", 2, withSidecarPort(22000))
	b.publish()
	if changed, clusters := b.pub.stats.changed.Load()-before, len(a.covered(resources.Cluster)); changed != 1 || clusters != 20 {
		t.Errorf("%d resources changed, and the gateway has %d clusters; want 1 and 20", changed, clusters)
	}
}
