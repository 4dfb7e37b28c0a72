package session

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"supercluster/api/consul/convert"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
	"supercluster/registry/consulname"
)

// A check of the type session follows the sessions that have a name on its node. The request that
// creates such a session makes it pass, with the caller's permissions. Every server makes it critical
// once none is left, and makes it pass again if it is deleted and registered while its session lives.

// The outputs of session checks. They are stored and recognized later, so they must not change.
const (
	heldPrefix  = "Held by a session since revision "
	endedOutput = "The session of this check has ended"
)

// nodeOf returns the node in the ID of an instance, which is NODE or SERVICE@NODE.
func nodeOf(instanceID string) string { return instanceID[strings.LastIndexByte(instanceID, '@')+1:] }

// holds reports whether a check of an instance follows the session.
func (s *Session) holds(in *registry.InstanceView, c *pb.Check) bool {
	name, ok := convert.SessionName(c)
	return ok && name == s.Name && nodeOf(in.Key.ID) == consulname.Node(s.Node)
}

// DecidesStatus reports whether a check that is registered again keeps its status, because its sessions have
// set that. in is the stored instance, or nil.
func DecidesStatus(in *registry.InstanceView, check *pb.Check) bool {
	name, ok := convert.SessionName(check)
	if !ok || in == nil {
		return false
	}
	for i, c := range in.Checks {
		if was, ok := convert.SessionName(c); ok && was == name && c.GetId() == check.GetId() {
			output := in.Status[i].GetOutput()
			return output == endedOutput || strings.HasPrefix(output, heldPrefix)
		}
	}
	return false
}

// passChecks returns the edit that makes the checks of a new session pass. The session's revision makes
// it a change, which a server that still reports the end of an earlier session cannot overwrite.
func (s *Session) passChecks(v *registry.View, ns registry.NamespaceKey, revision uint64) (edit registry.Edit) {
	add := func(in *registry.InstanceView) {
		for _, c := range in.Checks {
			if s.holds(in, c) {
				status := &pb.CheckStatus{CheckId: c.GetId(), Health: pb.Health_HEALTH_PASSING, Output: fmt.Sprint(heldPrefix, revision)}
				edit.Status = append(edit.Status, registry.StatusEdit{Key: in.Key, Status: status})
			}
		}
	}
	node := consulname.Node(s.Node)
	if in, ok := v.CatalogNode(ns, record.ScopeRegion, node); ok {
		add(in)
	}
	for in := range v.NodeInstances(ns, record.ScopeRegion, node) {
		add(in)
	}
	return edit
}

// binding is what a session check and its sessions have in common.
type binding struct {
	tenant, namespace uint32
	node, name        string
}

// sessionChecks finds the session checks that disagree with their sessions. It names a check by the key of its
// status. One goroutine uses it.
type sessionChecks struct {
	checks, sessions map[record.Key]binding
	live             map[binding]int
	// holds has stored.Holds of the sessions that have any.
	holds map[record.Key][]string
	// pending has the checks to examine, each with the revision at which its last session ended, or 0.
	pending map[record.Key]uint64
}

func newSessionChecks() *sessionChecks {
	return &sessionChecks{
		checks: map[record.Key]binding{}, sessions: map[record.Key]binding{}, live: map[binding]int{}, pending: map[record.Key]uint64{},
		holds: map[record.Key][]string{},
	}
}

func (c *sessionChecks) addSession(k record.Key, s *stored) {
	if len(s.Holds) > 0 {
		c.holds[k] = s.Holds
	}
	if _, known := c.sessions[k]; !known {
		c.sessions[k] = binding{k.Tenant, k.Namespace, consulname.Node(s.Node), s.Name}
		c.live[c.sessions[k]]++
	}
}

func (c *sessionChecks) removeSession(k record.Key, revision uint64) {
	ended := c.sessions[k]
	delete(c.sessions, k)
	delete(c.holds, k)
	if c.live[ended]--; c.live[ended] > 0 {
		return
	}
	delete(c.live, ended)
	for check, b := range c.checks {
		if b == ended {
			c.pending[check] = revision
		}
	}
}

// observe notes the change of a record. It ignores all but the checks and statuses of this region.
func (c *sessionChecks) observe(r *record.Record, deleted bool) {
	k := r.Key
	if k.Scope != record.ScopeRegion || k.Kind != record.KindCheck && k.Kind != record.KindCheckStatus {
		return
	}
	if k.Kind == record.KindCheck {
		k.Kind = record.KindCheckStatus
		delete(c.checks, k)
		if name, ok := sessionName(r.Value); ok && !deleted {
			k.Name = strings.Clone(k.Name)
			_, instance, _, _ := registry.SplitCheckName(k.Name)
			c.checks[k] = binding{k.Tenant, k.Namespace, nodeOf(instance), name}
		}
	}
	if _, ok := c.checks[k]; ok && c.pending[k] == 0 {
		c.pending[k] = 0
	}
}

// sessionName is convert.SessionName for a stored check. It decodes few of the other checks.
func sessionName(value []byte) (string, bool) {
	if !bytes.Contains(value, []byte(`"session"`)) {
		return "", false
	}
	check := &pb.Check{}
	if proto.Unmarshal(value, check) != nil {
		return "", false
	}
	return convert.SessionName(check)
}

// predates reports whether a critical status only says that a session's own check had no session yet.
// created is the revision of the session, or 0 if the status is newer.
func (c *sessionChecks) predates(status *record.Record, session record.Key, created uint64) bool {
	b, ok := c.checks[status.Key]
	return ok && b == c.sessions[session] && (status.ModifyRevision < created || bytes.Contains(status.Value, []byte(endedOutput)))
}

// correction returns the status that a check must get, or nil, with further conditions for the write. As in
// Consul, the status that a client gives a check before its first session stays.
func (c *sessionChecks) correction(status *record.Record, ended, revision uint64) (*pb.CheckStatus, []record.Compare) {
	b, exists := c.checks[status.Key]
	held := bytes.Contains(status.Value, []byte(heldPrefix))
	switch {
	case !exists, status.ModifyRevision > revision: // a newer status makes the check pending again when its commit arrives
	case c.live[b] == 0 && (held || status.ModifyRevision < ended) && !failing(status):
		return &pb.CheckStatus{Health: pb.Health_HEALTH_CRITICAL, Output: endedOutput}, nil
	case c.live[b] > 0 && !held:
		for session, names := range c.holds {
			if c.sessions[session] == b && slices.Contains(names, status.Key.Name) {
				lives := record.Compare{Key: session, Target: record.CompareModifyRevision, Operator: record.CompareGreater}
				return &pb.CheckStatus{Health: pb.Health_HEALTH_PASSING, Output: fmt.Sprint(heldPrefix, revision)}, []record.Compare{lives}
			}
		}
	}
	return nil, nil
}

// corrections returns the writes for the pending checks that disagree with their sessions as of a revision.
// These checks stay pending.
func (c *sessionChecks) corrections(rows state.Reader, revision uint64) (ops []record.Op, _ error) {
	for k, ended := range c.pending {
		status, found, err := state.Get(rows, k, 0)
		if err != nil {
			return nil, err
		}
		next, conditions := c.correction(&status, ended, revision)
		if !found || next == nil {
			delete(c.pending, k)
			continue
		}
		_, _, id, _ := registry.SplitCheckName(k.Name)
		next.CheckId, next.Since = id, timestamppb.Now()
		value, err := proto.Marshal(next)
		if err != nil {
			return nil, err
		}
		ops = append(ops, record.Op{Type: record.OpTxn, Tenant: k.Tenant, Txn: &record.Txn{
			Shard: k.Shard, Writer: record.Writer{Time: time.Now().UnixNano(), Actor: actor},
			Compare: append(conditions, record.Compare{Key: k, Target: record.CompareModifyRevision, Operator: record.CompareEqual, Number: status.ModifyRevision}),
			Then:    []record.TxnOp{{Type: record.TxnPut, Key: k, Value: value}},
		}})
	}
	return ops, nil
}

// updateChecks makes the checks agree with their sessions as of a revision.
func (m *monitor) updateChecks(ctx context.Context, revision uint64) error {
	if len(m.checks.pending) == 0 || time.Now().Before(m.retryChecks) {
		return nil
	}
	rows, release, err := m.cfg.Region.Pin()
	if err != nil {
		return err
	}
	ops, err := m.checks.corrections(rows, revision)
	release()
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	for _, op := range ops {
		if _, err := m.cfg.Region.Propose(ctx, op); err != nil {
			m.cfg.Log.Debug("cannot update the check of a session; retrying", "error", err)
			m.retryChecks = time.Now().Add(sweepEvery)
		}
	}
	return err
}
