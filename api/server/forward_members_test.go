//go:build integration

package server

import (
	"slices"
	"sync/atomic"
	"testing"

	"supercluster/api/authn"
	"supercluster/federation"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/access"
)

func TestForward_GrantOfAJoin(t *testing.T) {
	var shared atomic.Pointer[[]string]
	r := &homeAndOrigin{}
	r.origin, r.home, r.link, _ = pair(t, func(c *Config) {
		if c.RegionName == "dc1" {
			c.Homes, c.Principal = allInDC2{c.Homes.(*exchange)}, r.caller.principal
		} else {
			c.ForwardedRole, c.SharedNamespaces = authn.ForwardedAs(nil, nil), func([16]byte, uint32) []string { return *shared.Load() }
		}
	})
	for _, granted := range []bool{false, true, false} {
		shared.Store(new([]string))
		if granted {
			shared.Store(&[]string{"default", "other"})
		}
		for _, who := range []*access.Principal{{Name: "ops", Role: access.RoleOperator}, boundTo(access.BuiltInRules("editor"))} {
			for _, call := range forwardableCalls {
				if _, err := r.forwarded(t, who, call[0], call[1]); fault.Is(err, fault.Denied) == granted {
					t.Errorf("shared: %t; %s, %s: %v", granted, who.Name, call, err)
				}
			}
		}
	}
	for _, federated := range [][]string{{"default", "private"}, nil, {"default"}} {
		shared.Store(&federated)
		who, err := r.home.peers.Principal(t.Context(), &federation.ForwardedCall{Principal: "ops", Role: "operator", Tenant: 1})
		for _, verb := range []access.Verb{access.VerbGet, access.VerbPut} {
			req := access.Request{Verb: verb, Kind: record.KindConfig, Tenant: "default", Namespace: "private", Name: "x"}
			if err != nil || who.Allows(req) != slices.Contains(federated, "private") {
				t.Errorf("%v in namespace private while %q are federated: %v", verb, federated, err)
			}
		}
	}
	for _, tt := range []struct {
		claimed string
		verb    access.Verb
		kind    access.Thing
		tenant  string
		want    bool
	}{
		{"operator", access.VerbPut, record.KindFlag, "default", true},
		{"reader", access.VerbPut, record.KindFlag, "default", false},
		{"proxy", access.VerbDiscover, record.KindService, "default", true},
		{"anonymous", access.VerbList, record.KindInstance, "default", false},
		{"operator", access.VerbPut, record.KindFlag, "other", false},
		{"operator", access.VerbPut, record.KindInstance, "default", false},
		{"operator", access.VerbPut, record.KindBinding, "default", false},
		{"operator", access.VerbReveal, record.KindSecret, "default", false},
		{"operator", access.VerbGet, record.KindKV, "default", false},
		{"operator", access.VerbDelete, record.KindRegion, "", false},
	} {
		who, err := r.home.peers.Principal(t.Context(), &federation.ForwardedCall{Principal: "ops", Role: tt.claimed, Tenant: 1})
		if err != nil || who.Allows(access.Request{Verb: tt.verb, Kind: tt.kind, Tenant: tt.tenant, Namespace: "default", Name: "x"}) != tt.want {
			t.Errorf("%v: %v", tt, err)
		}
	}
}
