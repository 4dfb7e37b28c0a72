package cluster

import (
	"context"
	"net"
	"runtime"
	"slices"
	"strconv"

	"supercluster/api/consul/consulacl"
	"supercluster/api/consul/endpoint"
	"supercluster/api/consul/wire"
	"supercluster/internal/base/fault"
	"supercluster/registry/access"
	"supercluster/registry/consulname"
)

func (c *cluster) member(s *wire.Server) wire.Member {
	m := wire.NewMember(s.Name, s.ID, s.Address, c.Datacenter, "consul", s.Alive)
	m.Port, m.Tags["port"], m.Tags["raft_vsn"] = s.Port, strconv.Itoa(s.Port), "3"
	if !s.Voter {
		m.Tags["read_replica"] = "1"
	}
	return m
}

func readsNode(r *endpoint.Request, name string) bool {
	return r.AllowsRule(access.VerbGet, consulacl.NodeNames+name) &&
		r.Caller.Principal.Allows(r.Permission(access.VerbGet, access.KindInstance, consulname.NodeService+"/"+consulname.Node(name)))
}

func (c *cluster) members(ctx context.Context, r *endpoint.Request) (endpoint.Response, error) {
	wan, err := r.Bool("wan")
	if err != nil {
		return endpoint.Response{}, err
	}
	members := []wire.Member{}
	for _, s := range c.Servers() {
		if r.HasConsulToken() && !readsNode(r, s.Name) {
			continue
		}
		m := c.member(&s)
		if wan {
			m.Name += "." + c.Datacenter
		}
		members = append(members, m)
	}
	if !wan {
		agents, err := c.Agents(ctx, r)
		if err != nil {
			return endpoint.Response{}, err
		}
		members = append(members, agents...)
	}
	members, err = endpoint.Filter(r, members)
	return endpoint.Response{Value: members}, err
}

// self has the fields that clients read to find their datacenter, their node and the features of Consul.
func (c *cluster) self(_ context.Context, r *endpoint.Request) (endpoint.Response, error) {
	servers := c.Servers()
	i := slices.IndexFunc(servers, func(s wire.Server) bool { return s.Self })
	if i < 0 {
		return endpoint.Response{}, fault.New(fault.Unavailable, "this server is not a member of the region")
	}
	self := &servers[i]
	if err := r.RequireRule(access.VerbGet, consulacl.AgentNames+self.Name); err != nil {
		return endpoint.Response{}, err
	}
	_, httpPort, _ := net.SplitHostPort(self.HTTP) // empty until the server has announced itself
	port, _ := strconv.Atoi(httpPort)
	return endpoint.Response{Value: map[string]any{
		"Config": map[string]any{
			"Datacenter": c.Datacenter, "PrimaryDatacenter": c.Datacenter, "NodeName": self.Name, "NodeID": self.ID,
			"Server": true, "Version": wire.Version, "Revision": c.revision(),
		},
		"DebugConfig": map[string]any{
			"Datacenter": c.Datacenter, "NodeName": self.Name, "NodeID": self.ID, "ServerMode": true, "Version": wire.Version,
			"AdvertiseAddrLAN": self.Address, "AdvertiseAddrWAN": self.Address, "HTTPPort": port, "ServerPort": self.Port,
			"SessionTTLMin": "10s",
		},
		"Coord":  nil,
		"Member": c.member(self),
		"Stats":  c.stats(self, servers),
		"Meta":   map[string]string{"consul-network-segment": "", "consul-version": wire.Version},
	}}, nil
}

func (c *cluster) revision() string { return "supercluster-" + c.Version }

func (c *cluster) stats(self *wire.Server, servers []wire.Server) map[string]map[string]string {
	state := "Follower"
	if self.Leader {
		state = "Leader"
	}
	return map[string]map[string]string{
		"build":   {"version": wire.Version, "revision": c.revision(), "prerelease": ""},
		"consul":  {"server": "true", "leader": strconv.FormatBool(self.Leader), "leader_addr": leaderAddress(servers)},
		"raft":    {"state": state, "num_peers": strconv.Itoa(len(servers) - 1)},
		"runtime": {"os": runtime.GOOS, "arch": runtime.GOARCH},
	}
}

func (c *cluster) version(context.Context, *endpoint.Request) (endpoint.Response, error) {
	return endpoint.Response{Value: map[string]string{"HumanVersion": wire.Version, "SHA": c.revision(), "FIPS": ""}}, nil
}
