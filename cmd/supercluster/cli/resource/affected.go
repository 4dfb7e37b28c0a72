package resource

import (
	"context"
	"fmt"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/errtext"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/access"
)

// showAffected prints for which connected clients documents would change something, such as `12 proxies of gateway edge: routes of
// shop.example`.
func showAffected(ctx context.Context, a *cli.App, c *cli.Client, all []applied) {
	req := &pb.PreviewTrafficRequest{}
	for _, x := range all {
		if registry.IsResource(x.Kind) {
			req.Resources = append(req.Resources, registry.ResourceOf(x.Kind, x.Message))
		}
	}
	ctx, cancel := context.WithTimeout(ctx, a.Flags.Timeout)
	defer cancel()
	if !mayPreview(ctx, c, all) {
		return
	}
	r, err := c.Proxies.PreviewTraffic(ctx, req)
	switch {
	case fault.Is(err, fault.Denied): // the caller may not list proxies
		return
	case err != nil:
		a.Remark("warning: cannot determine which proxies are affected: %s", errtext.Of(err))
		return
	case r.GetNotComputed() != "":
		a.Remark("warning: cannot determine which proxies are affected: %s", r.GetNotComputed())
	case len(r.GetChanges())+len(r.GetSilentNodes()) == 0:
		a.Say("no connected proxies or gRPC clients are affected")
	}
	if silent := r.GetSilentNodes(); len(silent) > 0 {
		a.Remark("warning: cannot determine the affected proxies on these nodes: %s", strings.Join(silent, ", "))
	}
	for _, x := range r.GetChanges() {
		a.Say("%s: %s", clientsText(x), changeText(x))
	}
}

// mayPreview reports whether the caller may see the proxies in the namespace of some document.
func mayPreview(ctx context.Context, c *cli.Client, all []applied) bool {
	asked := map[registry.NamespaceKey]bool{}
	for _, x := range all {
		in := x.Item().NamespaceKey
		if !asked[in] && c.May(ctx, access.VerbList, "proxy", in.Tenant, in.Namespace, "") {
			return true
		}
		asked[in] = true
	}
	return false
}

// clientsText names the clients for which something changes.
func clientsText(x *pb.TrafficChange) string {
	one, many := "proxy", "proxies"
	switch {
	case x.GetRole() == "grpc":
		one, many = "gRPC client", "gRPC clients"
	case x.GetRole() == "sidecar":
		one, many = "sidecar", "sidecars"
	}
	text := fmt.Sprintf("%d %s", x.GetClients(), many)
	if x.GetClients() == 1 {
		text = "1 " + one
	}
	if x.GetGateway() != "" {
		text += " of gateway " + x.GetGateway()
	}
	if x.GetTenant() == "" { // the server does not name what the caller may not list
		text += " of another tenant or namespace"
	} else if x.GetNamespace() != registry.DefaultNamespace {
		text += " in namespace " + x.GetNamespace()
	}
	return text
}

func changeText(x *pb.TrafficChange) string {
	kind := x.GetKind()
	if kind == "routes" {
		kind = "routes of"
	}
	text := kind + " " + strings.Join(x.GetNames(), ", ")
	if x.GetMore() > 0 {
		text += fmt.Sprintf(" and %d more", x.GetMore())
	}
	return text
}
