package consul

import (
	"crypto/sha256"
	"net"
	"strconv"
	"uuid"

	"supercluster/api/consul/wire"
	"supercluster/region/regioninfo"
	"supercluster/region/roster"
)

// Servers describes the members of a region as Consul's servers.
func Servers(regionName string, members []regioninfo.NodeStatus) []wire.Server {
	servers := make([]wire.Server, len(members))
	for i, m := range members {
		host, portText, _ := net.SplitHostPort(m.Raft) // empty until the region has started
		port, _ := strconv.Atoi(portText)
		id := sha256.Sum256([]byte("server/" + regionName + "/" + m.Name))
		servers[i] = wire.Server{
			Name: m.Name, ID: uuid.UUID(id[:16]).String(),
			Address: host, Port: port, HTTP: m.HTTPAddress(), Alive: m.Alive || m.Self, Leader: m.Leader, Voter: m.Role == roster.Voter, Self: m.Self,
		}
	}
	return servers
}
