package local

import (
	"fmt"
	"maps"
	"reflect"
	"slices"

	"supercluster/agent/consul/upstream"
	"supercluster/api/consul/convert"
	"supercluster/api/consul/wire"
	"supercluster/internal/base/fault"
)

func noService(id string) error { return fault.New(fault.NotFound, "service %q does not exist", id) }
func noCheck(id string) error   { return fault.New(fault.NotFound, "check %q does not exist", id) }

// Split returns a normalized definition as a service and its checks.
func Split(d *wire.ServiceDefinition, o Origin) (Service, []Check) {
	var checks []Check
	for _, c := range d.Checks {
		checks = append(checks, Check{Definition: c, Origin: o})
	}
	return Service{convert.Defined(d), o, d.Tags}, checks
}

// ReplaceFiles replaces the definitions from files. They override those from the API with the same ID. Tags
// that the catalog has overridden stay, unless the file changes them.
func (s *State) ReplaceFiles(services []Service, checks []Check) error {
	return s.update(func(next definitions) error {
		maps.DeleteFunc(next.Services, func(_ string, v Service) bool { return v.File })
		maps.DeleteFunc(next.Checks, func(_ string, c Check) bool { return c.File })
		for _, v := range services {
			old := s.defined.Services[v.Service.ID]
			if old.File && v.Service.EnableTagOverride && slices.Equal(old.fileTags, v.fileTags) {
				v.Service = withTags(v.Service, old.Service.Tags)
			}
			next.Services[v.Service.ID] = v
		}
		return s.addFileChecks(next, checks)
	})
}

// addFileChecks adds the checks of the files. It rejects a service ID that has never existed, because the
// service that was meant would count as healthy without its check.
func (s *State) addFileChecks(next definitions, checks []Check) error {
	clear(next.attached)
	clear(next.AttachedTo)
	var problems []string
	for _, c := range checks {
		d, source := c.Definition, c.Source
		c.Source = "" // a check that only moves to another line keeps running
		next.Checks[d.ID] = c
		delete(next.attached, d.ID) // a later definition replaces an earlier one
		switch service := next.Services[d.ServiceID]; {
		case d.ServiceID == "" || service.File:
			continue
		case service.Service != nil:
		case s.defined.AttachedTo[d.ServiceID]:
			s.cfg.Log.Warn("a check has no effect until its service is registered again", "check", d.ID, "service_id", d.ServiceID)
		default:
			problems = append(problems, fmt.Sprintf("%s: no file defines a service with the ID %q, and none is registered through the API", source, d.ServiceID))
		}
		next.attached[d.ID], next.AttachedTo[d.ServiceID] = c, true
	}
	if len(problems) > 0 {
		return fault.List(fault.Invalid, problems)
	}
	return nil
}

// Register adds or replaces a service with its checks. undo restores what it has replaced, unless the
// service has been replaced again.
func (s *State) Register(v Service, checks []Check, replaceChecks bool) (undo func() error, err error) {
	id := v.Service.ID
	var before replaced
	err = s.update(func(next definitions) error {
		before = replaced{Services: map[string]Service{}, Checks: map[string]Check{}}
		restore(before.Services, next.Services, id)
		for _, c := range checks {
			restore(before.Checks, next.Checks, c.Definition.ID)
		}
		for checkID, c := range next.Checks {
			if c.Definition.ServiceID == id {
				before.Checks[checkID] = c
			}
		}
		for checkID, c := range next.Checks {
			switch {
			case c.Definition.ServiceID != id:
			case replaceChecks:
				next.removeCheck(checkID, v.Credential)
			default: // the earlier token may be about to expire
				c.Credential = v.Credential
				next.Checks[checkID] = c
			}
		}
		next.Services[id], s.lastReplaced[Registration{ServiceID: id}] = v, before
		for _, c := range checks {
			next.Checks[c.Definition.ID] = c
		}
		for checkID, c := range next.attached {
			if c.Definition.ServiceID == id {
				next.Checks[checkID] = c
			}
		}
		return nil
	})
	return func() error {
		return s.update(func(next definitions) error {
			if next.Services[id].Service == v.Service {
				next.restoreService(id, before)
			}
			return nil
		})
	}, err
}

// restoreService gives a service and its checks their earlier definitions.
func (d definitions) restoreService(id string, before replaced) {
	restore(d.Services, before.Services, id)
	for checkID, c := range d.Checks {
		if c.Definition.ServiceID == id {
			restore(d.Checks, before.Checks, checkID)
		}
	}
	for checkID, c := range before.Checks {
		if c.Definition.ServiceID == id {
			d.Checks[checkID] = c
			delete(d.Ended, checkID)
		}
	}
	for checkID, c := range d.attached {
		if c.Definition.ServiceID == id {
			d.Checks[checkID] = c
		}
	}
}

// removeCheck removes a check. It remembers the end of maintenance mode, which would otherwise be adopted
// from the catalog again.
func (d definitions) removeCheck(id string, credential upstream.Credential) {
	if d.Checks[id].Maintenance {
		d.Ended[id] = credential
	}
	delete(d.Checks, id)
}

func restore[T any](next, before map[string]T, id string) {
	if old, existed := before[id]; existed {
		next[id] = old
	} else {
		delete(next, id)
	}
}

// Deregister removes a service and its checks.
func (s *State) Deregister(id string) error {
	return s.update(func(next definitions) error {
		if next.Services[id].Service == nil {
			return noService(id)
		}
		delete(next.Services, id)
		return nil
	})
}

// RegisterCheck adds or replaces a check. undo restores what it has replaced, unless the check has been
// replaced again.
func (s *State) RegisterCheck(c Check) (undo func() error, err error) {
	d := c.Definition
	before := map[string]Check{}
	err = s.update(func(next definitions) error {
		if d.ServiceID != "" && next.Services[d.ServiceID].Service == nil {
			return noService(d.ServiceID)
		}
		restore(before, next.Checks, d.ID)
		next.Checks[d.ID], s.lastReplaced[Registration{d.ServiceID, d.ID}] = c, replaced{Checks: before}
		delete(next.Ended, d.ID)
		return nil
	})
	return func() error {
		return s.update(func(next definitions) error {
			if next.Checks[d.ID].Definition == d {
				restore(next.Checks, before, d.ID)
			}
			return nil
		})
	}, err
}

// DeregisterCheck removes a check.
func (s *State) DeregisterCheck(id string) error {
	return s.update(func(next definitions) error {
		if next.Checks[id].Definition == nil {
			return noCheck(id)
		}
		next.removeCheck(id, next.Checks[id].Credential)
		return nil
	})
}

// Maintenance starts or ends maintenance mode of a service, or of the node if serviceID is empty.
func (s *State) Maintenance(serviceID string, enable bool, reason string, credential upstream.Credential) error {
	id := convert.MaintenanceCheck("", serviceID, "").CheckID
	if enable {
		d := &wire.CheckDefinition{ID: id, CheckID: id, ServiceID: serviceID, Notes: reason}
		_, err := s.RegisterCheck(Check{Definition: d, Maintenance: true, Origin: Origin{Credential: credential}})
		return err
	}
	return s.update(func(next definitions) error {
		if serviceID != "" && next.Services[serviceID].Service == nil {
			return noService(serviceID)
		}
		delete(next.Checks, id)
		next.Ended[id] = credential
		return nil
	})
}

// MaintenanceChange is the maintenance mode that a service gets, or the node if ServiceID is empty.
type MaintenanceChange struct {
	ServiceID, Reason string
	Enable            bool
	// Seen is that of the Check.
	Seen uint64
}

// AdoptMaintenance applies changes from the catalog, except where maintenance mode has changed here since a snapshot.
func (s *State) AdoptMaintenance(since *Snapshot, changes []MaintenanceChange) error {
	if len(changes) == 0 {
		return nil
	}
	return s.update(func(next definitions) error {
		for _, m := range changes {
			id := convert.MaintenanceCheck("", m.ServiceID, "").CheckID
			c, exists := next.Checks[id]
			if _, ended := next.Ended[id]; ended || c.Definition != since.defined.Checks[id].Definition {
				continue
			}
			if !exists {
				c = Check{Maintenance: true, Origin: Origin{Credential: next.Services[m.ServiceID].Credential}}
				c.Credential.Own = c.Credential.Own || m.ServiceID == ""
			}
			c.Definition, c.Seen = &wire.CheckDefinition{ID: id, CheckID: id, ServiceID: m.ServiceID, Notes: m.Reason}, m.Seen
			if next.Checks[id] = c; !m.Enable {
				delete(next.Checks, id)
			}
		}
		return nil
	})
}

// ForgetEnded records that the catalog no longer has a maintenance check.
func (s *State) ForgetEnded(checkID string) error {
	return s.update(func(next definitions) error {
		delete(next.Ended, checkID)
		return nil
	})
}

// AdoptTags gives a service the tags of the catalog, unless it has been replaced.
func (s *State) AdoptTags(service *wire.Service, tags []string) error {
	return s.update(func(next definitions) error {
		if v := next.Services[service.ID]; v.Service == service {
			v.Service = withTags(service, tags)
			next.Services[service.ID] = v
		}
		return nil
	})
}

func withTags(service *wire.Service, tags []string) *wire.Service {
	changed := *service
	changed.Tags = tags
	return &changed
}

// isRunning reports whether a check is already defined in the same way. The caller holds writing.
func (s *State) isRunning(c Check) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.runs[c.Definition.ID]
	return r != nil && reflect.DeepEqual(r.check, c)
}
