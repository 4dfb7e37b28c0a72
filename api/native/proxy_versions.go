package native

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/noderpc"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// outdatedQuestion asks another node only for the Envoys that are older than the newest supported
// version.
const outdatedQuestion = "outdated"

// outdatedProxies returns the namespaces and versions of this node's older Envoys, and those with built-in proxies.
func (api *API) outdatedProxies() []*pb.Proxy {
	lister, ok := api.cfg.Proxies.(interface{ OutdatedProxies() []*pb.Proxy })
	if !ok {
		return nil
	}
	return lister.OutdatedProxies()
}

// versionWarner returns a function that says which features of a policy the connected Envoys of the
// region lack, which for strict mode is an identity. The nodes are asked at most once.
func (api *API) versionWarner(ctx context.Context, v *registry.View) func(written *pb.Resource) []string {
	outdated := sync.OnceValue(func() []*pb.Proxy {
		all := api.outdatedProxies()
		api.askPeers(ctx, noderpc.Proxies, []byte(outdatedQuestion), func(_ string, answer []byte) error {
			var list pb.ListProxiesResponse
			err := proto.Unmarshal(answer, &list)
			all = append(all, list.GetProxies()...)
			return err
		})
		return all
	})
	connected := sync.OnceValue(func() []*pb.Proxy { return proxyService{api: api}.allProxies(ctx) })
	return func(written *pb.Resource) []string {
		if ofGroup(v) {
			return nil
		}
		if m := written.GetMesh(); m.GetMtls() == pb.MutualTLS_MUTUAL_TLS_STRICT {
			return withoutIdentity(ctx, v, registry.NamespaceOf(m.GetTenant(), "").Tenant, connected())
		}
		record, ok := registry.ResourceRecord(written).(interface {
			proto.Message
			GetTenant() string
		})
		used, unsupported, builtinOnly := resources.FeaturesOf(record), resources.BuiltinWarning(record), resources.EnvoyWarning(record)
		if !ok || used == 0 && unsupported+builtinOnly == "" {
			return nil
		}
		tenant := registry.NamespaceOf(record.GetTenant(), "").Tenant
		all := versionWarnings(v, tenant, used, outdated())
		builtin := func(p *pb.Proxy) bool { return p.GetClient() == resources.BuiltinClient && mayConcern(v, tenant, p) }
		if unsupported != "" && slices.ContainsFunc(outdated(), builtin) {
			all = append(all, unsupported)
		}
		envoy := func(p *pb.Proxy) bool { return p.GetClient() == "envoy" && mayConcern(v, tenant, p) }
		if builtinOnly != "" && (!slices.ContainsFunc(outdated(), builtin) || slices.ContainsFunc(connected(), envoy)) {
			all = append(all, builtinOnly)
		}
		return all
	}
}

func versionWarnings(v *registry.View, tenant string, used resources.Features, proxies []*pb.Proxy) (all []string) {
	var lacking resources.Features
	var versions []string
	for _, p := range proxies {
		if f := used & resources.DialectOf(p.GetVersion()).Lacks(); f != 0 && mayConcern(v, tenant, p) {
			lacking, versions = lacking|f, append(versions, p.GetVersion())
		}
	}
	slices.Sort(versions)
	for text := range lacking.Requirements() {
		all = append(all, fmt.Sprintf("%s (connected: Envoy %s)", text, strings.Join(slices.Compact(versions), ", ")))
	}
	return all
}

// mayConcern reports whether a proxy is of a tenant, or may be a gateway that serves it.
// Routes of any namespace of a tenant can lead to what a policy protects.
func mayConcern(v *registry.View, tenant string, p *pb.Proxy) bool {
	in := registry.NamespaceOf(p.GetTenant(), p.GetNamespace())
	for g := range v.Gateways(in.Tenant, in.Namespace) {
		if slices.ContainsFunc(registry.ServedNamespaces(in, g.Message), func(k registry.NamespaceKey) bool { return k.Tenant == tenant }) {
			return true
		}
	}
	return in.Tenant == tenant
}

// withoutIdentity warns of the connected clients that cannot call a strict service of a tenant. It names
// only those that the caller may list.
func withoutIdentity(ctx context.Context, v *registry.View, tenant string, proxies []*pb.Proxy) []string {
	const maxNamed = 5
	var names []string
	n := 0
	for _, p := range proxies {
		if p.GetIdentity() != "" || p.GetRole() == string(ir.RoleMeshGateway) || !mayConcern(v, tenant, p) {
			continue
		}
		if n++; len(names) < maxNamed && visibleTo(ctx, access.VerbList, access.KindProxy).all(p.GetTenant(), p.GetNamespace()) {
			names = append(names, p.GetId())
		}
	}
	if n == 0 {
		return nil
	}
	text := fmt.Sprintf("connected proxies and gRPC clients without a workload identity cannot call a strict service (%d", n)
	if len(names) > 0 {
		text += ", such as " + strings.Join(names, ", ")
	}
	return []string{text + "): bootstrap them with --service or --gateway"}
}
