package resource

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/registry/rbac"
	"supercluster/xds/wording"
)

// kindHeaders are the columns that the list of a kind shows after the name. kindCells fills them.
var kindHeaders = map[string][]string{
	"role":      {"RULES", "KINDS"},
	"intention": {"SOURCE", "DESTINATION", "ACTION"},
	"secret":    {"CURRENT", "FIELDS"},
	"binding":   {"ROLES", "SUBJECTS", "NAMESPACES"},
	"route":     RouteHeaders,
}

func kindCells(r *pb.Resource) []string {
	var names []string
	switch role, binding := r.GetRole(), r.GetBinding(); {
	case role != nil:
		for _, rule := range role.GetRules() {
			names = append(names, rule.GetKinds()...)
		}
		slices.Sort(names)
		return []string{fmt.Sprint(len(role.GetRules())), shortList(slices.Compact(names))}
	case binding != nil:
		for _, s := range binding.GetSubjects() {
			names = append(names, cli.SubjectText(s))
		}
		return []string{shortList(rbac.RoleNames(binding)), shortList(names), cmp.Or(shortList(binding.GetNamespaces()), "*")}
	case r.GetIntention() != nil:
		m := r.GetIntention()
		action := strings.ToLower(strings.TrimPrefix(m.GetAction().String(), "INTENTION_ACTION_"))
		if len(m.GetHttp()) > 0 {
			action += " (" + cli.CountText(len(m.GetHttp()), "HTTP rule") + ")"
		}
		return []string{m.GetSource(), m.GetDestination(), action}
	case r.GetRoute() != nil:
		return RouteCells(r.GetRoute())
	case r.GetSecret() != nil:
		status := r.GetSecret().GetStatus()
		return []string{fmt.Sprint(status.GetVersion()), shortList(status.GetFields())}
	default:
		return nil
	}
}

// RouteHeaders are the columns that every list of routes shows after the name.
var RouteHeaders = []string{"HOSTS", "PATH", "DESTINATION"}

// RouteCells fills the RouteHeaders.
func RouteCells(route *pb.Route) []string {
	return []string{cli.OrDash(strings.Join(route.GetHosts(), ",")), wording.Matched(route), wording.GoesTo(route)}
}

// noteUndefined names the services that the list of definitions omits, because they only have instances.
func noteUndefined(ctx context.Context, a *cli.App, c *cli.Client, prefix string) {
	request := &pb.ListServicesRequest{Tenant: c.Tenant, Namespace: c.Namespace, NameContains: prefix, PageSize: cli.PageSize}
	r, _ := c.Registry.ListServices(ctx, request) // an error only costs the note
	var names []string
	for _, s := range r.GetServices() {
		if !s.GetDefined() && strings.HasPrefix(s.GetName(), prefix) {
			names = append(names, s.GetName())
		}
	}
	if len(names) > 0 {
		a.Remark("this list omits services without a definition (%s); `supercluster service list` shows all services", shortList(names))
	}
}

// shortList joins the first entries of a list, and counts the rest.
func shortList(all []string) string {
	const shown = 4
	if len(all) <= shown {
		return strings.Join(all, ",")
	}
	return fmt.Sprintf("%s +%d more", strings.Join(all[:shown], ","), len(all)-shown)
}
