package core

import (
	"fmt"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
)

// outages is the optional part of Homes that knows the faults of this region.
type outages interface {
	Isolation() string
	ExplainWrite(err error) error
}

// ReportOutage adds the next command to the error of a write, or a warning to its response if it cannot reach
// the other regions for which it is meant. before is the view from before the write.
func (w *Writes) ReportOutage(c *Call, before *registry.View, response any, err error) error {
	region, ok := w.cfg.Homes.(outages)
	if !ok || c.Forwarded() {
		return err
	}
	if err != nil {
		return region.ExplainWrite(err)
	}
	// An override needs the permission for its target, but stays in its region.
	cause := region.Isolation()
	if cause == "" || strings.Contains(c.Method, pb.OverrideService_ServiceDesc.ServiceName) {
		return nil
	}
	if after := w.cfg.Views.View(); w.leavesRegion(c, before) || w.leavesRegion(c, after) {
		addWarning(response, fmt.Sprintf("this write has no copy in another region, because region %s %s: it has no effect elsewhere "+
			"yet, and is lost or set aside if the region is taken over; see `supercluster federation status`", after.HomeOf(nil), cause))
	}
	return nil
}

func addWarning(response any, text string) {
	switch r := response.(type) {
	case *pb.PutPlacementResponse:
		r.Warnings = append(r.Warnings, text)
	case *pb.DeletePlacementResponse:
		r.Warnings = append(r.Warnings, text)
	case interface{ GetHeader() *pb.WriteHeader }:
		if h := r.GetHeader(); h != nil && !h.GetForwarded() && h.GetWarning() != onlyLocalWarning {
			h.Warning = &text
		}
	}
}

// leavesRegion reports whether a call was allowed to change a record that other regions receive.
func (w *Writes) leavesRegion(c *Call, v *registry.View) bool {
	requests, _ := c.Decided()
	return slices.ContainsFunc(requests, func(d Decided) bool {
		kind, isRecord := d.Kind.(record.Kind)
		if !isRecord || !d.Allowed || d.Verb != access.VerbPut && d.Verb != access.VerbCreate && d.Verb != access.VerbDelete {
			return false
		}
		if kind.Row().Class != record.NeverLeaves {
			tenant, namespace, found := v.NamespaceIDs(d.Tenant, d.Namespace)
			return found && w.cfg.Homes.Home(tenant, namespace, d.Name).Epoch > 0
		}
		in := registry.NamespaceOf(d.Tenant, d.Namespace)
		if kind == record.KindSecret {
			secret, found := v.Secret(in, d.Name)
			return found && len(secret.Message.GetRegions()) > 0
		}
		if kind == record.KindCertificate {
			certificate, found := v.Certificate(in, d.Name)
			return found && len(certificate.Message.GetRegions()) > 0
		}
		tenant, found := v.Policy().TenantID(d.Tenant)
		return found && kind < record.FirstDataKind &&
			slices.Contains(v.Policy().SharedItems(c.Began), rbac.Item{Tenant: tenant, Type: kind.Name(), Name: d.Name})
	})
}
