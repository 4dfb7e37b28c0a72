package traffic

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
	"supercluster/cmd/supercluster/cli"
	"supercluster/federation/failover"
	"supercluster/internal/base/errtext"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// listedRegion is a region in --server, and its response to the request for a bootstrap.
type listedRegion struct {
	resources.RegionServers
	response *pb.MakeBootstrapResponse
	err      error
}

// listedRegions groups the entries of --server. An address without a name belongs to the region before it.
func listedRegions(entries []string) (all []*listedRegion) {
	region := ""
	for _, entry := range entries {
		name, address := failover.Split(entry)
		region = cmp.Or(name, region)
		at := slices.IndexFunc(all, func(r *listedRegion) bool { return r.Region == region })
		if at < 0 {
			at, all = len(all), append(all, &listedRegion{RegionServers: resources.RegionServers{Region: region}})
		}
		all[at].Servers = append(all[at].Servers, address)
	}
	return all
}

// call runs fn with a client of this region alone. It leaves half of the remaining time for other regions.
func (r *listedRegion) call(ctx context.Context, a *cli.App, fn func(context.Context, *cli.Client) error) error {
	timeout := a.Flags.Timeout
	if deadline, ok := ctx.Deadline(); ok {
		timeout = time.Until(deadline)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout/2)
	defer cancel()
	return a.AtServers(r.Servers...).Connect(func(c *cli.Client) error { return fn(ctx, c) })
}

// generate returns the bootstrap of a client, and prints the remarks about it.
func (b *bootstrapFlags) generate(ctx context.Context, a *cli.App, c *cli.Client, id string) ([]byte, error) {
	s, err := a.Settings()
	if err != nil {
		return nil, err
	}
	regions := listedRegions(s.Named())
	stays := b.envoy.Transparent || b.envoy.Role == string(ir.RoleMeshGateway) || b.grpc && b.envoy.Service != "" && b.relay == nil
	if len(regions) > 1 && !stays {
		return b.generateForRegions(ctx, a, id, regions)
	}
	r, err := c.Proxies.MakeBootstrap(ctx, &pb.MakeBootstrapRequest{})
	if err != nil {
		return nil, err
	}
	data, err := b.generateFrom(ctx, a, c, id, r)
	if err == nil && len(regions) > 1 {
		a.Remark("warning: using only region %s: mesh gateways, transparent sidecars and gRPC processes in the mesh do not fail over",
			regions[0].Region)
	}
	return data, err
}

// generateForRegions needs only one region to respond, except for a sidecar, which gets its certificate from its own.
func (b *bootstrapFlags) generateForRegions(ctx context.Context, a *cli.App, id string, regions []*listedRegion) (data []byte, _ error) {
	askRegions(ctx, a, regions)
	own, usable := regions[0], regions
	if b.envoy.Service != "" && b.relay == nil || failover.Refused(own.err) { // or the list has the wrong name for it
		usable = regions[:1]
	}
	b.setOtherRegions(regions[1:])
	for _, r := range usable {
		if r.err != nil {
			continue
		}
		response := cmp.Or(own.response, &pb.MakeBootstrapResponse{
			Region: own.Region, Servers: b.knownServers(own), Tls: r.response.GetTls(), Role: r.response.GetRole(),
			Mesh: r.response.GetMesh(), MeshProblem: r.response.GetMeshProblem(), MeshProblemReason: r.response.GetMeshProblemReason(),
		})
		r.err = r.call(ctx, a, func(ctx context.Context, c *cli.Client) (err error) {
			data, err = b.generateFrom(ctx, a, c, id, response)
			return err
		})
		if r.err == nil {
			warnAboutRegions(a, regions)
			return data, nil
		}
		if !client.Temporary(r.err) && awaited(r.err) == "" {
			return nil, r.err
		}
	}
	return nil, own.err
}

func askRegions(ctx context.Context, a *cli.App, regions []*listedRegion) {
	var calls sync.WaitGroup
	for _, r := range regions {
		calls.Go(func() {
			r.err = r.call(ctx, a, func(ctx context.Context, c *cli.Client) (err error) {
				c.Remark = func(string, ...any) {} // the calls are concurrent, and warnAboutRegions reports their errors
				r.response, err = c.Proxies.MakeBootstrap(ctx, &pb.MakeBootstrapRequest{})
				return err
			})
		})
	}
	calls.Wait()
}

func (b *bootstrapFlags) setOtherRegions(regions []*listedRegion) {
	b.envoy.OtherRegions = nil
	for _, r := range regions {
		b.envoy.OtherRegions = append(b.envoy.OtherRegions, resources.RegionServers{Region: r.Region, Servers: b.knownServers(r)})
	}
}

// knownServers returns the listed addresses of a region, followed by those of its other members. Without a response,
// the members are those of the last run.
func (b *bootstrapFlags) knownServers(r *listedRegion) []string {
	members := r.response.GetServers()
	for _, saved := range b.savedRegions {
		if r.response == nil && saved.Region == r.Region {
			members = saved.Servers
		}
	}
	all := slices.Clone(r.Servers)
	for _, member := range members {
		if !slices.Contains(all, member) {
			all = append(all, member)
		}
	}
	return all
}

func warnAboutRegions(a *cli.App, regions []*listedRegion) {
	for _, r := range regions {
		switch {
		case r.err != nil && awaited(r.err) != "":
			a.Remark("warning: region %s rejects the credential, and cannot serve the proxy with it: %s", r.Region, errtext.Of(r.err))
		case r.err != nil:
			a.Remark("warning: region %s is unreachable; the proxy will try its known addresses: %s", r.Region, errtext.Of(r.err))
		}
	}
}
