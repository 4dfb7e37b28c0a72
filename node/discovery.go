package node

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/server"
	"supercluster/audit"
	"supercluster/health"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/discovery"
	"supercluster/registry/discovery/consul"
	"supercluster/registry/discovery/dns"
	"supercluster/registry/discovery/etcd"
	kube "supercluster/registry/discovery/kubernetes"
	"supercluster/registry/discoveryspec"
	"supercluster/secrets/store"
)

// discoveryFactories has the provider of each type of source.
var discoveryFactories = map[string]discovery.Factory{
	discoveryspec.Kubernetes: kube.New,
	discoveryspec.Consul:     consul.New,
	discoveryspec.Etcd:       etcd.New,
	discoveryspec.DNS:        dns.New,
}

// newDiscovery runs the discovery providers.
func newDiscovery(e env, values *store.Store, checker *health.Runner, auditLog *audit.Log) feature {
	c, guard := e.config, providerAccess{e, values, checker, auditLog}
	runner, err := discovery.New(discovery.Config{
		Region: e.region, Views: e.live, Factories: discoveryFactories, Secret: guard.readProviderSecret,
		OwnerName: firstName(c, e.identity), Node: c.Node, Paused: c.Discovery.Paused, InCluster: c.Discovery.InCluster,
		AllowLinkLocal: c.Health.AllowLinkLocal, IsServer: guard.isOwnServer, Log: e.log("discovery"), Meter: e.meter("discovery"),
	})
	return feature{
		parts: []lifecycle.Part{{Name: "discovery", Run: runner.Run}},
		rpcs:  rpcs{discovery.Method: runner.Handle},
		api:   func(c *server.Config) { c.Discovery = runner },
		err:   err,
	}
}

// providerAccess controls the addresses and secrets that providers use.
type providerAccess struct {
	env
	values *store.Store
	health *health.Runner
	audit  *audit.Log // may be nil
}

// isOwnServer reports whether a server of this region listens on an address. The other regions of `dev`
// are exempt only on loopback, which the providers of tenants cannot reach.
func (p providerAccess) isOwnServer(to netip.AddrPort) bool {
	samePort := func(address string) bool { return strings.HasSuffix(address, fmt.Sprint(":", to.Port())) }
	return p.health.IsServer(to) && (!to.Addr().IsLoopback() || !slices.ContainsFunc(p.followable, samePort))
}

// readProviderSecret returns the credentials of a provider once the audit log has recorded their use.
func (p providerAccess) readProviderSecret(ctx context.Context, actor string, ref registry.Ref) (*pb.SecretValue, error) {
	v := p.live.View()
	values := p.values
	if host := p.gated.later.group; host != nil && v.Hold(ref.NamespaceKey) != 0 {
		var err error
		if values, err = host.Secrets(ref.NamespaceKey); err != nil {
			return nil, err
		}
	}
	value, _, err := values.Read(ctx, values.Views().View(), ref, 0)
	if err != nil || p.audit == nil {
		return value, err
	}
	tenant, _ := v.Tenant(ref.Tenant)
	err = p.audit.RecordSync(ctx, &audit.Entry{
		Actor: actor, Method: "Discovery/Reveal", Verb: string(access.VerbReveal), Kind: record.KindSecret.Name(),
		Tenant: ref.Tenant, TenantUID: tenant.GetUid(), Namespace: ref.Namespace, Names: []string{ref.Name},
		Outcome: audit.OutcomeOK, RequestID: core.MintRequestID(),
	})
	if err != nil {
		return nil, err
	}
	return value, nil
}
