package node

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/audit"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/discovery"
	"supercluster/registry/discovery/consul"
	"supercluster/registry/discovery/dns"
	"supercluster/registry/discovery/etcd"
	kube "supercluster/registry/discovery/kubernetes"
	"supercluster/registry/discoveryspec"
)

// discoveryFactories has the provider of each type of source.
var discoveryFactories = map[string]discovery.Factory{
	discoveryspec.Kubernetes: kube.New,
	discoveryspec.Consul:     consul.New,
	discoveryspec.Etcd:       etcd.New,
	discoveryspec.DNS:        dns.New,
}

// makeDiscovery creates the part that runs discovery providers.
func (p *process) makeDiscovery() (err error) {
	c, t := p.config, p.telemetry
	p.discovery, err = discovery.New(discovery.Config{
		Region: p.region, Views: p.live, Factories: discoveryFactories, Secret: p.readProviderSecret, OwnerName: firstName(c, p.identity),
		Node: c.Node, Paused: c.Discovery.Paused, InCluster: c.Discovery.InCluster, AllowLinkLocal: c.Health.AllowLinkLocal, IsServer: p.isOwnServer,
		Log: t.Log().With("part", "discovery"), Meter: t.Meter("discovery"),
	})
	p.region.Handle(discovery.Method, p.discovery.Handle)
	return err
}

// isOwnServer reports whether a server of this region listens on an address. The other regions of `dev`
// are exempt only on loopback, which the providers of tenants cannot reach.
func (p *process) isOwnServer(to netip.AddrPort) bool {
	samePort := func(address string) bool { return strings.HasSuffix(address, fmt.Sprint(":", to.Port())) }
	return p.health.IsServer(to) && (!to.Addr().IsLoopback() || !slices.ContainsFunc(p.followable, samePort))
}

// readProviderSecret returns the credentials of a provider once the audit log has recorded their use.
func (p *process) readProviderSecret(ctx context.Context, actor string, ref registry.Ref) (*pb.SecretValue, error) {
	v := p.live.View()
	value, _, err := p.secret.Store.Read(ctx, v, ref, 0)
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
