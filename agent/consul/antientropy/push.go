package antientropy

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"

	"supercluster/agent/consul/local"
	"supercluster/agent/consul/upstream"
	"supercluster/api/consul/endpoint"
	"supercluster/api/consul/wire"
	"supercluster/internal/base/fault"
)

// rejection is the servers' response to a write.
type rejection struct {
	err error
	// attempt identifies the write. The same one is not repeated until this is cleared.
	attempt string
}

// write is one registration: a service with its checks, or only checks.
type write struct {
	credential upstream.Credential
	serviceID  string
	// service is nil if it is unchanged.
	service *wire.Service
	checks  []*wire.Check
}

// push writes the differences between a snapshot and synced. It stops if the servers are unavailable.
func (s *Syncer) push(ctx context.Context, snapshot *local.Snapshot) error {
	attempted := map[key]bool{}
	// Services go first, so that they release their names. Checks go last, so that no service is without them.
	if err := s.remove(ctx, snapshot, false, attempted); err != nil {
		return err
	}
	for _, w := range s.plan(snapshot) {
		if err := s.register(ctx, w, attempted); err != nil {
			return err
		}
	}
	if err := s.remove(ctx, snapshot, true, attempted); err != nil {
		return err
	}
	for id, credential := range snapshot.Ended {
		removed, err := s.try(ctx, key{true, id}, "remove", attempted, func() error { return s.deregister(ctx, wire.Deregistration{CheckID: id}, credential) })
		if removed || err == nil && s.Rejection("", id) != nil {
			delete(s.synced, key{true, id})
			err = s.cfg.State.ForgetEnded(id)
		}
		if err != nil {
			return err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.rejected, func(k key, _ rejection) bool { return !attempted[k] })
	return nil
}

// plan returns the registrations that are needed. A change of only the output waits for the next full
// comparison, because some checks print something new each time.
func (s *Syncer) plan(snapshot *local.Snapshot) (writes []*write) {
	byService := map[string]*write{}
	for _, id := range slices.Sorted(maps.Keys(snapshot.Services)) {
		v := snapshot.Services[id]
		if byService[id] = (&write{credential: v.Credential, serviceID: id}); s.synced[key{id: id}].content != serviceContent(v.Service) {
			byService[id].service = v.Service
		}
		writes = append(writes, byService[id])
	}
	for _, id := range slices.Sorted(maps.Keys(snapshot.Checks)) {
		c, k := snapshot.Checks[id], key{true, id}
		r, w := s.synced[k], byService[c.Check.ServiceID]
		switch newOutput := r.output != c.Check.Output && (r.compared || r.output == ""); {
		case c.Seen != 0: // the catalog decides
		case r.content == checkContent(c.Check) && !newOutput && (w == nil || w.service == nil):
			r.compared = false
			s.synced[k] = r
		case w == nil: // the node's checks go first, so that its services do not appear healthier than they are
			writes = slices.Insert(writes, 0, &write{credential: c.Credential, checks: []*wire.Check{c.Check}})
		case w.credential == c.Credential, w.service != nil && c.Check.Status == wire.Critical:
			w.checks = append(w.checks, c.Check)
		default:
			writes = append(writes, &write{credential: c.Credential, checks: []*wire.Check{c.Check}})
		}
	}
	return slices.DeleteFunc(writes, func(w *write) bool { return w.service == nil && len(w.checks) == 0 })
}

func (s *Syncer) register(ctx context.Context, w *write, attempted map[key]bool) error {
	k, node := key{id: w.serviceID}, s.cfg.Node()
	if w.serviceID == "" {
		k = key{true, w.checks[0].CheckID}
	}
	body := wire.Registration{ID: node.ID, Node: node.Node, Address: node.Address, SkipNodeUpdate: true, Service: w.service, Checks: w.checks}
	r := s.cfg.Request(w.credential)
	r.Method, r.Path = http.MethodPut, "/v1/catalog/register"
	done, err := s.try(ctx, k, contentOf([]any{body, w.credential}), attempted, func() error { return s.cfg.Servers.Call(ctx, r, body, nil) })
	if err == nil && !done && w.credential != own && fault.Is(s.rejection(k), fault.Denied) {
		return s.reportFailures(ctx, w)
	}
	if !done {
		return err
	}
	if w.service != nil {
		content := serviceContent(w.service)
		s.synced[k] = record{content: content, written: content, credential: w.credential}
	}
	for _, c := range w.checks {
		content := checkContent(c)
		s.synced[key{true, c.CheckID}] = record{content: content, written: content, output: c.Output, serviceID: c.ServiceID, credential: w.credential}
	}
	return nil
}

// reportFailures writes with the agent's credential that checks in the catalog are critical. A service whose token
// has expired would otherwise stay healthy forever. It also adds the failed checks of files.
func (s *Syncer) reportFailures(ctx context.Context, w *write) error {
	node := s.cfg.Node()
	for _, c := range w.checks {
		k := key{true, c.CheckID}
		stored, exists := s.synced[k]
		if !exists && w.service == nil && s.cfg.State.Snapshot().Checks[c.CheckID].File {
			stored, exists = record{serviceID: c.ServiceID, credential: own}, true
		}
		if !exists || stored.serviceID != c.ServiceID || c.Status != wire.Critical || stored.content == checkContent(c) {
			continue
		}
		r := s.cfg.Request(own)
		r.Method, r.Path = http.MethodPut, "/v1/catalog/register"
		err := s.cfg.Servers.Call(ctx, r, wire.Registration{ID: node.ID, Node: node.Node, Address: node.Address, SkipNodeUpdate: true, Check: c}, nil)
		if s.cfg.Count(err); fault.Is(err, fault.Unavailable) {
			return err
		} else if err == nil {
			stored.content, stored.output = checkContent(c), c.Output
			s.synced[k] = stored
		}
	}
	return nil
}

// remove deregisters the services or the checks that the snapshot does not have.
func (s *Syncer) remove(ctx context.Context, snapshot *local.Snapshot, checks bool, attempted map[key]bool) error {
	for k, r := range s.synced {
		what, exists := wire.Deregistration{ServiceID: k.id}, snapshot.Services[k.id].Service != nil
		if checks {
			what, exists = wire.Deregistration{CheckID: k.id}, isMaintenance(k.id) || snapshot.Checks[k.id].Check != nil
		}
		if k.check != checks || exists || k.id == "" { // without an ID, it would remove the node
			continue
		}
		done, err := s.try(ctx, k, "remove", attempted, func() error {
			err := s.deregister(ctx, what, r.credential)
			if _, rejected := errors.AsType[*endpoint.Error](err); rejected && r.credential != own {
				return s.deregister(ctx, what, own) // the token may have expired
			}
			return err
		})
		if err != nil {
			return err
		}
		if done {
			maps.DeleteFunc(s.synced, func(other key, r record) bool { return other == k || !checks && r.serviceID == k.id })
		}
	}
	return nil
}

func (s *Syncer) deregister(ctx context.Context, what wire.Deregistration, credential upstream.Credential) error {
	r := s.cfg.Request(credential)
	r.Method, r.Path, what.Node = http.MethodPut, "/v1/catalog/deregister", s.cfg.Node().Node
	err := s.cfg.Servers.Call(ctx, r, what, nil)
	if e, ok := errors.AsType[*endpoint.Error](err); ok && strings.HasPrefix(e.Text, "Unknown ") { // it is already gone
		return nil
	}
	return err
}

// try makes a write, unless the servers have just rejected it. It fails only if they are unavailable.
func (s *Syncer) try(ctx context.Context, k key, attempt string, attempted map[key]bool, write func() error) (done bool, _ error) {
	s.mu.Lock()
	last := s.rejected[k]
	s.mu.Unlock()
	if attempted[k] = true; last.attempt == attempt {
		return false, nil
	}
	err := write()
	if s.cfg.Count(err); ctx.Err() != nil || fault.Is(err, fault.Unavailable) {
		return false, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil {
		delete(s.rejected, k)
		return true, nil
	}
	if s.rejected[k] = (rejection{err, attempt}); last.err == nil || last.err.Error() != err.Error() {
		s.cfg.Log.Error("the servers reject a change", map[bool]string{false: "service", true: "check"}[k.check], k.id, "error", err)
	}
	return false, nil
}

// confirm follows a complete push. It undoes the rejected registrations whose clients no longer wait, and reads back
// new maintenance, so that the next change on the servers counts as a later one.
func (s *Syncer) confirm(ctx context.Context, pushed *local.Snapshot) error {
	undone, err := s.cfg.State.Confirm(pushed, func(r local.Registration) bool { return s.Rejection(r.ServiceID, r.CheckID) != nil })
	for _, r := range undone {
		s.cfg.Log.Warn("undid a registration that the servers reject", "service", r.ServiceID, "check", r.CheckID)
	}
	if err != nil {
		return err
	}
	for id, c := range pushed.Checks {
		if isMaintenance(id) && c.Seen == 0 && s.Rejection(c.Check.ServiceID, id) == nil {
			if err := s.compareAll(ctx); fault.Is(err, fault.Unavailable) {
				return err
			}
			break // the periodic comparison logs other errors
		}
	}
	return nil
}

func (s *Syncer) retryRejected() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for k, r := range s.rejected {
		s.rejected[k] = rejection{err: r.err}
	}
}

func (s *Syncer) rejection(k key) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.rejected[k].err
}

// Rejection returns why the servers refuse to store a service or a check, or nil. Either ID can be empty.
func (s *Syncer) Rejection(serviceID, checkID string) error {
	for _, k := range []key{{true, checkID}, {false, serviceID}} {
		if e, ok := errors.AsType[*endpoint.Error](s.rejection(k)); ok && e.Status < http.StatusInternalServerError {
			return e
		}
	}
	return nil
}

// Rejections returns the number of changes that the servers refuse.
func (s *Syncer) Rejections() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.rejected)
}
