package native

import (
	"context"
	"fmt"
	"strings"
	"time"

	"supercluster/api/core"
	"supercluster/region/record"
	"supercluster/registry/access"
)

// maxEndingNames limits the names in the warning of endingAccess.
const maxEndingNames = 100

// endingAccess warns about the shared access that ends with the removal of a peer. It names the records
// that the caller may list, and counts the others.
func (p *preview) endingAccess(ctx context.Context, region [16]byte) {
	policy, caller := p.api.cfg.Views.View().Policy(), &core.CallFrom(ctx).Principal
	items := policy.EndsWith(idText(region), time.Now())
	if len(items) == 0 {
		return
	}
	var names []string
	for i := len(items) - 1; i >= 0 && len(names) < maxEndingNames; i-- { // tokens first
		tenant, _ := policy.TenantName(items[i].Tenant)
		if caller.Allows(access.Request{Verb: access.VerbList, Kind: record.KindNamed(items[i].Type), Tenant: tenant, Name: items[i].Name}) {
			names = append(names, fmt.Sprintf("%s %s/%s", items[i].Type, tenant, items[i].Name))
		}
	}
	if hidden := len(items) - len(names); hidden > 0 {
		names = append(names, fmt.Sprintf("%d records not shown", hidden))
	}
	p.Warnings = append(p.Warnings, fmt.Sprintf("shared access that ends here, with the streams that use it: %s; "+
		"if the region is lost, `supercluster region adopt %s` before the removal keeps it",
		strings.Join(names, ", "), policy.RegionNames([]string{idText(region)})[0]))
}
