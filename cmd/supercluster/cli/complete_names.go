package cli

import (
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"net"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
)

// completionTimeout limits how long a shell waits for a server.
const completionTimeout = time.Second

// AskForCompletion returns the words that ask gets from a server. It prints nothing, and returns none if no server answers in time.
func (a *App) AskForCompletion(cmd *cobra.Command, ask func(context.Context, *Client) []string) (words []string) {
	quiet := *a
	quiet.Err, quiet.In = io.Discard, strings.NewReader("") // the standard input belongs to the shell
	quiet.Flags.Timeout, quiet.Flags.Output = min(a.Flags.Timeout, completionTimeout), OutputTable
	_ = quiet.Call(cmd, func(ctx context.Context, c *Client) error { // the command reports the error when it runs
		if s, err := quiet.Settings(); err == nil && !allRefuse(ctx, s.Servers) {
			words = ask(ctx, c)
		}
		return nil
	})
	return words
}

// allRefuse reports whether no server is running. A call would wait for one to start.
func allRefuse(ctx context.Context, servers []string) bool {
	dialer := net.Dialer{Timeout: completionTimeout / 10}
	return !slices.ContainsFunc(servers, func(server string) bool {
		conn, err := dialer.DialContext(ctx, "tcp", server)
		if err == nil {
			_ = conn.Close() // nothing was sent
		}
		return !errors.Is(err, syscall.ECONNREFUSED)
	})
}

// remote returns a source that asks a server. Such sources read one page, and have no words after an error.
func remote(ask func(ctx context.Context, c *Client, typed string) []string) source {
	return func(a *App, cmd *cobra.Command, typed string) []string {
		return a.AskForCompletion(cmd, func(ctx context.Context, c *Client) []string { return ask(ctx, c, typed) })
	}
}

// namesOf returns the source for the names of a kind, or nil if that is not a resource kind.
func namesOf(kindName string) source {
	switch kind, err := registry.ResourceKind(kindName); {
	case err != nil:
		return nil
	case kind == record.KindService:
		return serviceNames
	case kind == record.KindConfig:
		return configNames
	}
	return remote(func(ctx context.Context, c *Client, typed string) []string {
		r, _ := c.Resources.ListResources(ctx, &pb.ListResourcesRequest{
			Kind: kindName, Tenant: c.Tenant, Namespace: c.Namespace, Prefix: typed, PageSize: PageSize,
		})
		return mapped(r.GetResources(), func(one *pb.Resource) string {
			ref, _ := registry.ResourceRef(one)
			return ref.Name
		})
	})
}

// serviceNames includes the services that have instances but no definition.
var serviceNames = remote(func(ctx context.Context, c *Client, typed string) []string {
	request := &pb.ListServicesRequest{Tenant: c.Tenant, Namespace: c.Namespace, NameContains: typed, PageSize: PageSize}
	r, _ := c.Registry.ListServices(ctx, request)
	return mapped(r.GetServices(), (*pb.ServiceSummary).GetName)
})

// configNames does not transfer the values.
var configNames = remote(func(ctx context.Context, c *Client, typed string) []string {
	request := &pb.ListConfigsRequest{Tenant: c.Tenant, Namespace: c.Namespace, Prefix: typed, KeysOnly: true, PageSize: PageSize}
	r, _ := c.Configs.ListConfigs(ctx, request)
	return mapped(r.GetConfigs(), (*pb.Config).GetName)
})

var regionNames = remote(func(ctx context.Context, c *Client, _ string) []string {
	own, _ := c.Cluster.GetStatus(ctx, &pb.GetStatusRequest{})
	r, _ := c.Federation.ListPeers(ctx, &pb.ListPeersRequest{})
	return append(mapped(r.GetPeers(), func(p *pb.Peer) string { return p.GetRegion().GetName() }), own.GetRegion())
})

func instanceIDs(service string) source {
	return remote(func(ctx context.Context, c *Client, _ string) []string {
		request := &pb.ListInstancesRequest{Tenant: c.Tenant, Namespace: c.Namespace, Service: service, PageSize: PageSize}
		r, _ := c.Registry.ListInstances(ctx, request)
		return mapped(r.GetInstances(), (*pb.Instance).GetId)
	})
}

var nodeNames = remote(func(ctx context.Context, c *Client, _ string) []string {
	r, _ := c.Cluster.ListMembers(ctx, &pb.ListMembersRequest{})
	return mapped(r.GetMembers(), func(m *pb.Member) string { return m.GetNode().GetName() })
})

// nounSources has the sources of the commands that are not named after a resource kind.
var nounSources = map[string]source{
	"members": nodeNames,
	"upgrade": nodeNames,
	"context": func(a *App, _ *cobra.Command, _ string) []string {
		file, _ := a.readContexts()
		return slices.Collect(maps.Keys(file.Contexts))
	},
	"issuer": remote(func(ctx context.Context, c *Client, _ string) []string {
		r, _ := pb.NewLoginServiceClient(c.Conn).ListIssuers(ctx, &pb.ListIssuersRequest{})
		return mapped(r.GetIssuers(), (*pb.Issuer).GetName)
	}),
	"kv": remote(func(ctx context.Context, c *Client, typed string) []string {
		r, _ := pb.NewKVServiceClient(c.Conn).ListKeys(ctx, &pb.ListKeysRequest{
			Tenant: c.Tenant, Namespace: c.Namespace, Range: &pb.KeyRange{Key: []byte(typed), Prefix: true}, KeysOnly: true, PageSize: PageSize,
		})
		return mapped(r.GetKvs(), func(kv *pb.KeyValue) string { return string(kv.GetKey()) })
	}),
	"locks": remote(func(ctx context.Context, c *Client, typed string) []string {
		request := &pb.ListLocksRequest{Tenant: c.Tenant, Namespace: c.Namespace, Prefix: typed, PageSize: PageSize}
		r, _ := pb.NewLockServiceClient(c.Conn).ListLocks(ctx, request)
		return mapped(r.GetLocks(), (*pb.Lock).GetName)
	}),
	"proxy": remote(func(ctx context.Context, c *Client, _ string) []string {
		r, _ := c.Proxies.ListProxies(ctx, &pb.ListProxiesRequest{PageSize: PageSize})
		return mapped(r.GetProxies(), (*pb.Proxy).GetId)
	}),
	"token": remote(func(ctx context.Context, c *Client, _ string) []string {
		r, _ := c.RBAC.ListTokens(ctx, &pb.ListTokensRequest{Tenant: cmp.Or(c.Tenant, "default"), PageSize: PageSize})
		return mapped(r.GetTokens(), (*pb.Token).GetName)
	}),
}
