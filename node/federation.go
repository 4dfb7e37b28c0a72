package node

import (
	"context"
	"path/filepath"
	"slices"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/server"
	"supercluster/federation"
	"supercluster/federation/adoption"
	"supercluster/federation/readiness"
	"supercluster/health"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/noderpc"
	"supercluster/region/schedule"
	"supercluster/secrets/replica"
	"supercluster/xds"
)

// newFederation creates the exchange with other regions, which is nil if this region has no identity.
func newFederation(e env, proxies *xds.Server, schedules *schedule.Runner, api *pendingAPI, later *late) (*federation.Federation, feature) {
	if e.identity == nil {
		return nil, feature{}
	}
	cfg := federation.Config{
		Store: e.region, Node: e.config.Node, Addresses: e.federationAddresses, AddressOf: e.federationAddressOf,
		ProbeAddresses: e.probeAddresses, Probe: e.askProbe(), CanCommit: e.region.CanCommit,
		View: e.live.View, Rates: proxies.Rates, Forward: api.forwarded, Proxies: api.proxies, SendOnce: !e.config.Federation.Copies,
		LoadFile: filepath.Join(e.config.DataDir, "shares.v1"), FrozenFile: filepath.Join(e.config.DataDir, "frozen.v1"),
		History: e.region.HistoryID, Founder: e.founds(), DirectSnapshots: !e.config.Federation.RelayedSnapshots,
		HostGroup: e.config.Federation.HostGroup, Wiped: e.dev && e.founds(), OldIdentity: e.hasOldIdentity(), OwnPart: e.ownPart,
		GroupStores: func(tenant, namespace uint32) bool { return later.group.Stores(tenant, namespace) },
		Readiness: func(ctx context.Context, tenants []uint32) *pb.RegionReadiness {
			reporter := readiness.Reporter{Views: e.live, Region: e.region, Schedules: schedules, Federation: later.federation.Admin()}
			return reporter.ForPeer(ctx, tenants)
		},
		Drain: func(ctx context.Context, from [16]byte, question []byte) ([]byte, error) {
			return later.drains.Answer(ctx, from, question)
		},
		Problems: func() []*pb.FederationProblem {
			return slices.Concat(later.replicas.Problems(), later.sharing.Problems(), later.group.Problems())
		},
		Survival: func(ctx context.Context, from [16]byte, tenant uint32, question []byte) ([]byte, error) {
			return later.group.Answer(ctx, from, tenant, question)
		},
		GroupStatus: func() *pb.GroupStatus { return later.group.Status() },
		CopyOutdated: func(home [16]byte, tenant uint32, m *pb.Secret) bool {
			return replica.Outdated(e.live.View(), home, tenant, m)
		},
		Secrets: func() adoption.Secrets {
			if later.replicas == nil {
				return nil
			}
			return later.replicas
		},
		Access:   func() adoption.Access { return later.sharing },
		Data:     func() adoption.Data { return later.mover },
		Operator: func(c *federation.ForwardedCall) bool { return e.mayAdopt(later.federation, c) },
		Log:      e.log("federation"), Meter: e.meter("federation"),
	}
	issuer, err := openLinks(e.process, &cfg)
	if err != nil {
		return nil, feature{err: err}
	}
	peers, err := federation.New(cfg)
	if err != nil {
		return nil, feature{err: err}
	}
	return peers, feature{
		parts: []lifecycle.Part{{Name: "certificates", Run: issuer.Run}, {Name: "federation", Run: peers.Run}},
		rpcs: rpcs{
			federation.MethodAges:    peers.HandleAges,
			federation.MethodReach:   peers.HandleReach,
			federation.MethodForward: peers.HandleForward,
			noderpc.Recovery:         peers.Gate().Handle,
			noderpc.Load:             peers.HandleLoad,
			noderpc.Unimported:       peers.HandleUnimported,
		},
		api: func(c *server.Config) {
			c.Federation, c.Homes, c.Sources = peers.Admin(), peers.Homes(), peers
			c.CheckToken = later.checkToken
			c.CheckEtcdUser = func(setting string) error { return later.mover.CheckEtcdUser(setting) }
			c.Adopter, c.SharedNamespaces = peers.Adopter(), peers.SharedNamespaces
		},
	}
}

// federationAddress is where other regions reach this server; empty without an identity.
func (p *process) federationAddress() string {
	if p.identity == nil {
		return ""
	}
	return advertised(p.config.Advertise.Federation, p.config.Listen.Federation)
}

// federationAddresses lists where the servers of this region are reached by others: those whose records are here, and
// this one.
func (e env) federationAddresses() []string {
	return e.addressesOf(e.federationAddress(), (*pb.Node).GetFederationAddress)
}

// federationAddressOf is where other regions reach a server of this region; empty: its record is not here.
func (e env) federationAddressOf(node string) string {
	if node == e.config.Node {
		return e.federationAddress()
	}
	for _, n := range e.live.View().Nodes() {
		if n.GetName() == node {
			return n.GetFederationAddress()
		}
	}
	return ""
}

// probeAddress is where other regions probe this server; empty without an identity.
func (p *process) probeAddress() string {
	if p.identity == nil {
		return ""
	}
	return p.config.ProbeAddress()
}

// probeAddresses lists where the servers of this region are probed by others.
func (e env) probeAddresses() []string {
	return e.addressesOf(e.probeAddress(), (*pb.Node).GetProbeAddress)
}

func (e env) addressesOf(own string, of func(*pb.Node) string) []string {
	var addresses []string
	if own != "" {
		addresses = append(addresses, own)
	}
	for _, n := range e.live.View().Nodes() {
		if a := of(n); a != "" && !slices.Contains(addresses, a) {
			addresses = append(addresses, a)
		}
	}
	slices.Sort(addresses)
	return addresses
}

// askProbe asks a probe listener of another region, which names its address itself: this node connects where checks may.
func (p *process) askProbe() func(ctx context.Context, address string) (time.Duration, error) {
	dialer := health.Dialer(p.config.Health.AllowLinkLocal)
	return func(ctx context.Context, address string) (time.Duration, error) {
		if p.probing == nil {
			return askProbe(ctx, dialer, address)
		}
		delay, err := p.probing(ctx, address)
		if err != nil {
			return 0, err
		}
		roundTrip, err := askProbe(ctx, dialer, address)
		return delay + roundTrip, err
	}
}
