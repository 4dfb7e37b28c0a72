package cluster

import (
	"context"
	"net/http"

	"supercluster/api/consul/endpoint"
	"supercluster/api/consul/wire"
)

type raftServer struct {
	ID, Node, Address string
	Leader            bool
	ProtocolVersion   string
	Voter             bool
}

func (c *cluster) raftConfiguration(context.Context, *endpoint.Request) (endpoint.Response, error) {
	servers := []raftServer{}
	for _, s := range c.Servers() {
		servers = append(servers, raftServer{ID: s.ID, Node: s.Name, Address: raftAddress(&s), Leader: s.Leader, ProtocolVersion: "3", Voter: s.Voter})
	}
	return endpoint.Response{Value: map[string]any{"Servers": servers, "Index": 0}}, nil
}

type serverHealth struct {
	ID, Name, Address, SerfStatus, Version string
	Leader, Healthy, Voter                 bool
}

// autopilotHealth responds with status 429 unless the region has a leader and all servers are alive.
func (c *cluster) autopilotHealth(context.Context, *endpoint.Request) (endpoint.Response, error) {
	all := c.Servers()
	servers, healthy := []serverHealth{}, leaderAddress(all) != ""
	var voters, aliveVoters int
	for _, s := range all {
		status := "alive"
		if !s.Alive {
			status, healthy = "failed", false
		}
		if s.Voter {
			voters++
			if s.Alive {
				aliveVoters++
			}
		}
		servers = append(servers, serverHealth{
			ID: s.ID, Name: s.Name, Address: raftAddress(&s), SerfStatus: status, Version: wire.Version, Leader: s.Leader, Healthy: s.Alive, Voter: s.Voter,
		})
	}
	res := endpoint.Response{Value: map[string]any{"Healthy": healthy, "FailureTolerance": max(0, aliveVoters-voters/2-1), "Servers": servers}}
	if !healthy {
		res.Status = http.StatusTooManyRequests
	}
	return res, nil
}
