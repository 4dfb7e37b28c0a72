package state

import (
	"encoding/binary"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"supercluster/region/record"
)

// This file counts what a tenant stores and enforces its quota. The usage is kept only for tenants
// that have a quota, so other tenants pay nothing for it.

// setQuota changes some limits of a tenant. The first limit makes it count the tenant's records.
func (m *machine) setQuota(op *record.Op, r *record.Result) error {
	s := op.SetQuota
	tenant, err := m.tenantID(s.Tenant)
	if err != nil {
		return err
	}
	if tenant == 0 {
		refuse(r, record.StatusNotFound, "there is no tenant %q", s.Tenant)
		return nil
	}
	t, err := m.tally(tenant, 0)
	if err != nil {
		return err
	}
	counted := t.n.HasQuota()
	for l := range record.LimitCount {
		if s.Given&(1<<l) != 0 {
			t.n.Quota[l] = s.Quota[l]
		}
	}
	t.dirty = true
	if t.n.HasQuota() && !counted {
		if t.n.Usage, err = Measure(m.kv, tenant); err != nil {
			return err
		}
	}
	value := record.AppendQuota(nil, &t.n.Quota)
	return m.describe(op, record.QuotaKey(s.Tenant), value, !t.n.HasQuota(), 0, s.Writer, s.Trace)
}

// planQuotaDelete plans to delete the setting that mirrors the quota of a tenant, if it has one.
func (m *machine) planQuotaDelete(tenant uint32, name string) error {
	t, err := m.tally(tenant, 0)
	if err != nil || !t.n.HasQuota() {
		return err
	}
	return m.planSystemDelete(record.QuotaKey(name))
}

// Measure computes the usage of a tenant by reading all of its records.
func Measure(r Reader, tenant uint32) (total record.Usage, err error) {
	type rollout struct {
		policy record.Key
		usage  record.Usage
	}
	var rollouts []rollout
	from := binary.BigEndian.AppendUint32([]byte{record.SpaceVersions}, record.ShardData)
	from = binary.BigEndian.AppendUint32(from, tenant)
	to := record.PrefixSuccessor(append([]byte(nil), from...))
	err = eachLiveRow(r, from, to, 0, func(key, row []byte) ([]byte, bool, error) {
		k, _, err := record.DecodeVersionKey(key)
		if err != nil {
			return nil, false, err
		}
		u, err := usageOfRow(k, row)
		if policy, paired := partnerOf(k); paired && k.Kind == record.KindRollout {
			rollouts = append(rollouts, rollout{policy, u})
		} else {
			addGrowth(&total, record.Usage{}, u, record.Usage{})
		}
		return nil, err == nil, err
	})
	for i := 0; err == nil && i < len(rollouts); i++ {
		var policy record.Usage
		policy, err = storedUsage(r, rollouts[i].policy)
		addGrowth(&total, record.Usage{}, rollouts[i].usage, policy)
	}
	if err != nil {
		return total, err
	}
	leases, err := countLeases(r, tenant)
	total[record.LimitEntries] += leases
	return total, err
}

// usageOf returns what one record counts. Records that the region derives or imports count nothing.
func usageOf(r *record.Record) record.Usage {
	size := uint64(len(r.Key.Name) + len(r.Value))
	switch kind := r.Key.Kind; {
	case r.Deleted, r.Origin != record.Origin{}, r.Key.Scope > record.ScopeRegion:
		return record.Usage{}
	case kind == record.KindCheckStatus, kind == record.KindSummary, kind == record.KindSuperseded, kind == record.KindDropped, kind == record.KindSecretReplica:
		return record.Usage{}
	case kind == record.KindAccessReplica, kind == record.KindReplicaDigest, kind == record.KindCertificateReplica, kind == record.KindACMEChallenge:
		return record.Usage{}
	case kind == record.KindEvent: // their number and size are bounded
		return record.Usage{}
	case kind == record.KindInstance:
		return record.Usage{record.LimitInstances: 1, record.LimitBytes: size}
	case kind == record.KindCheck, kind == record.KindSecretValue, kind == record.KindSession:
		return record.Usage{record.LimitBytes: size}
	case kind == record.KindSecret: // its status does not count, so that a quota never blocks a deletion or an expiry
		if status := bytesField(r.Value, secretStatusField); status != nil {
			size -= uint64(protowire.SizeBytes(len(status)))
		}
	case kind == record.KindRollout: // counts as the policy that its promotion writes
		_, policy, _ := strings.Cut(r.Key.Name, "/")
		size = uint64(len(policy) + len(bytesField(r.Value, candidateField)))
	}
	return record.Usage{record.LimitEntries: 1, record.LimitBytes: size}
}

// The numbers of the fields RolloutRecord.candidate and Secret.status in supercluster.v1.
const (
	candidateField    = 2
	secretStatusField = 14
)

// bytesField returns a length-delimited field of an encoded message, or nil.
func bytesField(message []byte, field protowire.Number) []byte {
	for len(message) > 0 {
		number, kind, n := protowire.ConsumeField(message)
		if n < 0 {
			return nil
		}
		if number == field && kind == protowire.BytesType {
			_, _, tag := protowire.ConsumeTag(message)
			content, _ := protowire.ConsumeBytes(message[tag:])
			return content
		}
		message = message[n:]
	}
	return nil
}

// partnerOf returns the key of the rollout of a policy, or of the policy of a rollout. The two count
// once, with the larger size. So a rollout reserves room when it starts, and no later step grows.
func partnerOf(k record.Key) (record.Key, bool) {
	if k.Kind == record.KindRollout {
		kind, name, _ := strings.Cut(k.Name, "/")
		policy := k
		policy.Kind, policy.Scope, policy.Name = record.KindNamed(kind), record.ScopePlaced, name
		return policy, k.Scope == record.ScopeRegion && policy.Kind >= record.FirstDataKind && policy.Kind != record.KindConfig
	}
	if k.Scope != record.ScopePlaced || k.Kind == record.KindConfig || !k.Kind.Row().Known() {
		return record.Key{}, false
	}
	k.Kind, k.Scope, k.Name = record.KindRollout, record.ScopeRegion, k.Kind.Name()+"/"+k.Name
	return k, true
}

func usageOfRow(k record.Key, row []byte) (record.Usage, error) {
	rec := record.Record{Key: k}
	_, err := record.DecodeVersion(row, &rec)
	return usageOf(&rec), err
}

// storedUsage returns what the newest version of a record counts.
func storedUsage(r Reader, k record.Key) (record.Usage, error) {
	from := record.AppendVersionPrefix(nil, k)
	_, row, found, err := r.First(from, record.PrefixSuccessor(append([]byte(nil), from...)))
	if err != nil || !found {
		return record.Usage{}, err
	}
	return usageOfRow(k, row)
}

// addGrowth adds the change of one record to a total. Negative changes wrap around.
func addGrowth(total *record.Usage, before, after, partner record.Usage) {
	for l := range total {
		total[l] += max(after[l], partner[l]) - max(before[l], partner[l])
	}
}

// planGrowth sets the growth of each tenant with a quota to what the planned changes add. It must
// run before any of them is written.
func (m *machine) planGrowth() error {
	if m.plan.measured || m.plan.shard != record.ShardData || !m.rules.enforcesQuotas {
		return nil
	}
	m.plan.measured = true
	for i := range m.tallies {
		m.tallies[i].growth = record.Usage{}
	}
	for i := range m.plan.changes {
		c := &m.plan.changes[i]
		t, err := m.tally(c.record.Key.Tenant, 0)
		if err != nil {
			return err
		}
		if !t.n.HasQuota() {
			continue
		}
		var before record.Usage
		if c.before.live() {
			if before, err = storedUsage(m.kv, c.record.Key); err != nil {
				return err
			}
		}
		after := usageOf(&c.record)
		if after == before {
			continue
		}
		partner, err := m.partnerUsage(c.record.Key)
		if err != nil {
			return err
		}
		addGrowth(&t.growth, before, after, partner)
	}
	return nil
}

// partnerUsage returns what the partner of a changed record counts. If a plan changes both, the
// policy counts as changed first.
func (m *machine) partnerUsage(changed record.Key) (record.Usage, error) {
	k, paired := partnerOf(changed)
	if !paired {
		return record.Usage{}, nil
	}
	if changed.Kind == record.KindRollout {
		if policy, planned := m.planned(k); planned {
			return usageOf(&policy.record), nil
		}
	}
	return storedUsage(m.kv, k)
}

// chargeGrowth adds the planned changes to the usage of the tenants with a quota.
func (m *machine) chargeGrowth() error {
	if err := m.planGrowth(); err != nil || !m.plan.measured {
		return err
	}
	for i := range m.tallies {
		t := &m.tallies[i]
		addGrowth(&t.n.Usage, record.Usage{}, t.growth, record.Usage{})
	}
	return nil
}

// withinQuota reports whether a planned transaction is within the quotas. It is unless its net
// effect increases a usage beyond its limit, so a tenant that is above a limit can still shrink.
func (m *machine) withinQuota(op *record.Op, r *record.Result) (bool, error) {
	if err := m.planGrowth(); err != nil {
		return false, err
	}
	if !m.plan.measured || op.Type == record.OpHeal || m.startsDrain() {
		return true, nil
	}
	for i := range m.tallies {
		t := &m.tallies[i]
		for l, growth := range t.growth {
			limit, used := t.n.Quota[l], t.n.Usage[l]
			if limit > 0 && int64(growth) > 0 && used+growth > limit {
				refuseQuota(r, record.Limit(l), limit, used, growth)
				return false, nil
			}
		}
	}
	return true, nil
}

func refuseQuota(r *record.Result, l record.Limit, limit, used, growth uint64) {
	refuse(r, record.StatusQuota, "max-%s is %d, the usage is %d, and the write adds %d", l, limit, used, growth)
	r.SetExceededLimit(l)
}

// startsDrain reports whether the plan only marks an instance for removal, which adds two bytes to
// it. The flags of such a record hold the time of the removal.
func (m *machine) startsDrain() bool {
	if len(m.plan.changes) != 1 {
		return false
	}
	c := &m.plan.changes[0]
	return c.record.Key.Kind == record.KindInstance && c.before.live() && c.record.Attributes.Flags != 0
}
