package xds

import (
	"fmt"
	"testing"

	"supercluster/registry"
	"supercluster/xds/envoyconf"
	"supercluster/xds/resources"
)

func TestAdmitPaths_BoundsTheSetsOfEachTenant(t *testing.T) {
	proxy := func(tenant string, n int) *client {
		paths, err := envoyconf.ParseAllowedPaths("paths", []string{fmt.Sprint("/srv/", n)})
		check(err)
		return &client{namespace: registry.NamespaceOf(tenant, ""), dialect: resources.Dialect{Paths: paths}}
	}
	var vs variants
	for n := range maxPathSets {
		c := proxy("acme", n)
		if err := vs.admitPaths(c); err != nil {
			t.Fatalf("set %d: %v", n, err)
		}
		vs.all = append(vs.all, &variant{firstTenant: "acme", publisher: &publisher{dialect: c.dialect}})
	}
	if vs.admitPaths(proxy("acme", maxPathSets)) == nil {
		t.Error("one more set is admitted")
	}
	for _, c := range []*client{proxy("acme", 0), proxy("beta", maxPathSets), {namespace: registry.NamespaceOf("acme", "")}} {
		if err := vs.admitPaths(c); err != nil {
			t.Errorf("%s with %q: %v", c.namespace.Tenant, c.dialect.Paths.Dirs(), err)
		}
	}
}
