package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"supercluster/bench/internal/httpconn"
	"supercluster/test/testutil/procs"
)

// catalogServer is the leader of a SuperCluster region or of a Consul cluster.
type catalogServer struct {
	process *procs.Process
	// members has the leader too.
	members                []*procs.Process
	http, grpc, dns, admin string
	// peak is the highest resident memory of the leader after any round, in bytes. anonymous leaves out mapped files.
	peak, anonymous int64
}

func (s *catalogServer) cpu() time.Duration { return cpuOf(s.members) }

func cpuOf(processes []*procs.Process) (total time.Duration) {
	for _, p := range processes {
		total += p.CPU()
	}
	return total
}

// fill registers every instance of a number of services.
func (s *catalogServer) fill(services int) error {
	return concurrently(catalogConnections, func(first int) error {
		c, err := httpconn.Dial(s.http)
		if err != nil {
			return err
		}
		defer c.Close()
		for i := first; i < services*instancesPerService && err == nil; i += catalogConnections {
			err = registerInCatalog(c, i/instancesPerService, i%instancesPerService)
		}
		return err
	})
}

func startOurCatalog(ctx context.Context, group *procs.Group, opt options, nodes int) (*catalogServer, error) {
	region, err := group.StartRegionAt(ctx, opt.binary, nodes, procs.Place{Settings: map[string]any{"dns": map[string]bool{"consul": true}}})
	if err != nil {
		return nil, err
	}
	leader := slices.Index(region.GRPC, region.Leader)
	listen := region.Listen[leader]
	return &catalogServer{process: region.Servers[leader], members: region.Servers, http: listen["http"], grpc: region.Leader, dns: listen["dns"], admin: listen["admin"]}, nil
}

// The ports of a Consul server, in the order in which they are allocated.
const (
	consulHTTP = iota
	consulDNS
	consulRPC
	consulSerf
	consulPorts
)

// startConsul starts durable Consul servers, with the settings that Consul recommends for production.
func startConsul(ctx context.Context, group *procs.Group, nodes int) (*catalogServer, error) {
	binary, err := exec.LookPath("consul")
	if err != nil {
		return nil, fmt.Errorf("%w: run `tools/third-party.sh consul`", err)
	}
	ports, err := procs.FreePorts(nodes * consulPorts)
	if err != nil {
		return nil, err
	}
	at := func(node, port int) string { return fmt.Sprintf("127.0.0.1:%d", ports[node*consulPorts+port]) }
	s := &catalogServer{}
	for n := range nodes {
		own, name := ports[n*consulPorts:], fmt.Sprintf("consul-%d", n)
		config, err := json.Marshal(map[string]any{
			"server": true, "bootstrap_expect": nodes, "node_name": name, "data_dir": filepath.Join(group.Dir, name), "bind_addr": "127.0.0.1",
			"retry_join": []string{at(0, consulSerf)}, "retry_interval": "200ms", "log_level": "err", "disable_update_check": true, "disable_host_node_id": true,
			"ports":       map[string]int{"http": own[consulHTTP], "dns": own[consulDNS], "server": own[consulRPC], "serf_lan": own[consulSerf], "serf_wan": -1},
			"performance": map[string]int{"raft_multiplier": 1},
			"limits":      map[string]int{"http_max_conns_per_client": 10_000},
		})
		path := filepath.Join(group.Dir, name+".json")
		if err == nil {
			err = os.WriteFile(path, config, 0o600)
		}
		if err != nil {
			return nil, err
		}
		p, err := group.Start(name, binary, "agent", "-config-file", path)
		if err != nil {
			return nil, err
		}
		s.members = append(s.members, p)
	}
	return s, procs.WaitUntil(ctx, "Consul's leader", func(context.Context) bool {
		c, err := httpconn.Dial(at(0, consulHTTP))
		if err != nil {
			return false
		}
		defer c.Close()
		leader, err := c.Do(http.MethodGet, "/v1/status/leader", "")
		for n := range nodes {
			if err == nil && strings.Contains(string(leader), `"`+at(n, consulRPC)+`"`) {
				s.process, s.http, s.dns = s.members[n], at(n, consulHTTP), at(n, consulDNS)
			}
		}
		return s.process != nil
	}, s.members...)
}
