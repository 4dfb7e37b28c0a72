package registry

import (
	"net/netip"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/fault"
	"supercluster/region/record"
	"supercluster/registry/valid"
)

// checkTenantBound is the flag in the attributes of a check record that was written with a
// tenant-bound credential. It is not part of the message, so a client cannot set or clear it.
const checkTenantBound = 1

// restrictChecks marks the checks that a registration writes as tenant-bound, and rejects those that
// would probe the server's loopback. A registration replaces all checks of the instance, so no
// unmarked check can outlive a change of the address.
func restrictChecks(in *pb.Instance, t *record.Txn) error {
	probes := false
	for _, c := range in.GetChecks() {
		probes = probes || c.GetType() != pb.CheckType_CHECK_TYPE_TTL
	}
	if !probes {
		return nil
	}
	if addr, err := netip.ParseAddr(in.GetAddress()); err != nil || valid.ReachesLoopback(addr) {
		denied := fault.New(fault.Denied, "health checks that are written with a tenant-bound credential must not connect to a loopback address such as %s", in.GetAddress()).
			WithHint("register an address of the instance's own host, use a ttl check, or register it with a region-wide credential")
		denied.Field = "instance.address"
		return denied
	}
	for i := range t.Then {
		if op := &t.Then[i]; op.Type == record.TxnPut && op.Key.Kind == record.KindCheck {
			op.Attributes.Flags = checkTenantBound
		}
	}
	t.Needs = record.LevelHardened // older nodes would ignore the flag
	return nil
}

// CheckTenantBound reports whether a check was written with a tenant-bound credential. Such a check
// must not connect to the server's loopback.
func (i *InstanceView) CheckTenantBound(check string) bool {
	at, ok := i.findPart(check)
	return ok && i.parts[at].tenantBound
}
