package antientropy

import (
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"net/url"
	"time"

	"supercluster/agent/consul/local"
	"supercluster/api/consul/wire"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/base/retry"
)

const (
	watchWait = 5 * time.Minute
	// watchPause is the usual time between two blocking queries.
	watchPause = 200 * time.Millisecond
)

// catalogNode is a node with its services, or empty if the catalog does not have it.
type catalogNode struct {
	Node     wire.Node
	Services map[string]*wire.Service
}

// created returns the CreateIndex of a service, or of the node if serviceID is empty. It is 0 if that is missing.
func (n catalogNode) created(serviceID string) uint64 {
	if serviceID == "" {
		return n.Node.CreateIndex
	}
	if service := n.Services[serviceID]; service != nil {
		return service.CreateIndex
	}
	return 0
}

// followMaintenance adopts the maintenance mode of the catalog. If the catalog has lost a service or the node
// since it showed its maintenance, nobody has ended that, so it is written again.
func (s *Syncer) followMaintenance(snapshot *local.Snapshot, node catalogNode, checks []*wire.Check) error {
	var changes []local.MaintenanceChange
	remote := reasons(checks)
	for _, c := range checks {
		if !isMaintenance(c.CheckID) {
			continue
		}
		k, mine, created := key{true, c.CheckID}, snapshot.Checks[c.CheckID], node.created(c.ServiceID)
		r, same := s.synced[k], mine.Check != nil && mine.Check.Notes == c.Notes
		if mine.Check != nil && mine.Seen == 0 && !same && r.written != checkContent(mine.Check) {
			continue // a local change is waiting
		}
		r.written = ""
		if s.synced[k] = r; !same || mine.Seen != created {
			changes = append(changes, local.MaintenanceChange{ServiceID: c.ServiceID, Enable: true, Reason: c.Notes, Seen: created})
		}
	}
	for id, mine := range snapshot.Checks {
		if _, exists := remote[id]; !exists && mine.Seen != 0 {
			lost := node.created(mine.Check.ServiceID) != mine.Seen
			changes = append(changes, local.MaintenanceChange{ServiceID: mine.Check.ServiceID, Enable: lost, Reason: mine.Check.Notes})
		}
	}
	return s.cfg.State.AdoptMaintenance(snapshot, changes)
}

// reasons returns the reasons of the maintenance checks by their IDs.
func reasons(checks []*wire.Check) map[string]string {
	byID := map[string]string{}
	for _, c := range checks {
		if isMaintenance(c.CheckID) {
			byID[c.CheckID] = c.Notes
		}
	}
	return byID
}

// watchMaintenance requests a comparison when maintenance mode changes in the catalog, until ctx ends.
func (s *Syncer) watchMaintenance(ctx context.Context) {
	var last map[string]string
	for index, failures := "", 0; ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(retry.Jitter(retry.Pause(watchPause, retry.MaxPause, failures+1))):
		}
		if !s.Member() {
			continue
		}
		checks, next, err := s.awaitChecks(ctx, index)
		if index = next; err != nil || index == "" {
			failures++
			continue
		}
		var mine []*wire.Check
		for _, c := range s.cfg.State.Snapshot().Checks {
			mine = append(mine, c.Check)
		}
		remote := reasons(checks)
		if !maps.Equal(remote, last) || !maps.Equal(remote, reasons(mine)) {
			s.mu.Lock()
			s.compare = true
			s.mu.Unlock()
			lifecycle.Wake(s.wake)
		}
		last, failures = remote, 0
	}
}

// awaitChecks returns the checks of the node once they have changed after an index, which can be empty.
func (s *Syncer) awaitChecks(ctx context.Context, index string) (checks []*wire.Check, next string, _ error) {
	r := s.cfg.Request(own)
	r.Method, r.Path = http.MethodGet, "/v1/health/node/"+s.cfg.Node().Node
	if index != "" {
		r.Query, r.Timeout = url.Values{"index": {index}, "wait": {watchWait.String()}}, watchWait+time.Minute
	}
	res, err := s.cfg.Servers.Do(ctx, r)
	if err == nil {
		err = res.Err()
	}
	if err == nil {
		err = json.Unmarshal(res.Body, &checks)
	}
	if err != nil {
		return nil, "", err
	}
	return checks, res.Header.Get("X-Consul-Index"), nil
}
