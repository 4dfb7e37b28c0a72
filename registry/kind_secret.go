package registry

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/tree"
	"supercluster/region/record"
	"supercluster/registry/access"
	"supercluster/registry/secretspec"
	"supercluster/registry/valid"
)

// SecretView is the metadata of a secret. Values are separate records, which the view does not show.
type SecretView = RecordView[*pb.Secret]

// Secret finds a secret.
func (v *View) Secret(in NamespaceKey, name string) (*SecretView, bool) {
	return findPolicy[*SecretView](v, record.KindSecret, in.Tenant, in.Namespace, name)
}

// Secrets lists the secrets of a namespace, by name.
func (v *View) Secrets(in NamespaceKey) iter.Seq[*SecretView] {
	return policies[*SecretView](v, record.KindSecret, in.Tenant, in.Namespace)
}

// SecretsUnder lists the secrets of a namespace whose names have a prefix.
func (v *View) SecretsUnder(in NamespaceKey, prefix string) iter.Seq[*SecretView] {
	return policiesUnder[*SecretView](v, record.KindSecret, in.Tenant, in.Namespace, prefix)
}

// SecretValueKey returns the key of a version's record, given the key of its secret.
func SecretValueKey(secret record.Key, version uint64) record.Key {
	secret.Kind, secret.Name = record.KindSecretValue, fmt.Sprintf("%s\x00%016x", secret.Name, version)
	return secret
}

// SecretValues returns the range of all versions of a secret.
func SecretValues(secret record.Key) record.Range {
	return namespaceIDs{secret.Tenant, secret.Namespace}.rangeOf(record.KindSecretValue, secret.Name+"\x00", secret.Name+"\x01")
}

// SecretOp builds the transaction that replaces the metadata of a secret, or removes the secret if m
// is nil, together with changes to its values. It fails if the secret is not at a revision, where 0
// means that it does not exist. It may remove old messages from m, see secretspec.Fit.
func SecretOp(key record.Key, revision uint64, m *pb.Secret, values []record.TxnOp, w Write) (record.Op, error) {
	if err := w.check(); err != nil {
		return record.Op{}, err
	}
	then := []record.TxnOp{remove(key), removeRange(SecretValues(key))}
	if m != nil {
		secretspec.Fit(m)
		value, err := encode(m)
		if err != nil {
			return record.Op{}, err
		}
		then = append([]record.TxnOp{put(key, value)}, values...)
	}
	op := w.txn(key.Tenant, record.ShardData, nil, then, nil)
	guard(op.Txn, key, revision)
	return op, nil
}

// WritableSecret rejects a change to a secret that another region writes.
func WritableSecret(m *pb.Secret) error {
	if home := m.GetStatus().GetHome(); home != "" {
		return fault.New(fault.NotHome, "secret %q is a read-only copy from region %q", m.GetName(), home).
			WithHint("send the write to a server of that region; if the region is lost, run `supercluster region adopt` here")
	}
	if id := m.GetStatus().GetSuccessor(); id != "" {
		return fault.New(fault.NotHome, "secret %q is read-only, because its home has changed to region %s", m.GetName(), id).
			WithHint("send the write to a server of that region; if the region is lost, run `supercluster secret adopt` here")
	}
	return nil
}

// secretKind is the row of secrets. A write through it changes the settings and keeps the status and the mount.
func secretKind() Kind {
	k := placedKind[*pb.Secret]{
		kind: record.KindSecret, event: pb.Kind_KIND_SECRET, words: Words{"secret", "secret", "secrets", nil}, name: secretspec.Name,
		normal: func(m *pb.Secret) error {
			m.Status, m.VaultMount = nil, ""
			return cmp.Or(takeRemovals(record.KindSecret, m), secretspec.Check(m))
		},
	}
	row := k.row()
	row.Verbs = append(row.Verbs, access.VerbReveal, access.VerbAdmin)
	row.Resource.put = func(v *View, m proto.Message, c Condition, w Write) (record.Op, proto.Message, error) {
		in := proto.CloneOf(m.(*pb.Secret))
		if _, err := k.check(in); err != nil {
			return record.Op{}, nil, err
		}
		op, err := putSecretSettings(v, in, c, w)
		return op, in, err
	}
	return row
}

func putSecretSettings(v *View, m *pb.Secret, c Condition, w Write) (record.Op, error) {
	at, ids, err := v.resolve("secret", m.GetTenant(), m.GetNamespace())
	if err != nil {
		return record.Op{}, err
	}
	setPlace(m, at, m.GetName())
	m.Status = &pb.SecretStatus{Created: timestamppb.New(time.Unix(0, w.Writer.Time))}
	var revision uint64
	if old, ok := v.Secret(at, m.GetName()); ok && !c.CreateOnly {
		if err := WritableSecret(old.Message); err != nil {
			return record.Op{}, err
		}
		proto.Reset(m.Status)
		proto.Merge(m.Status, old.Message.GetStatus())
		m.VaultMount, revision = old.Message.GetVaultMount(), old.ModifyRevision
	}
	if err := PinSecretRegions(v, m); err != nil {
		return record.Op{}, err
	}
	m.Status.RestoreProblem = ""
	if m.GetRotation() != nil {
		m.Status.PausedRotation = nil
	}
	if m.GetStatus().GetPausedRotation() == nil {
		m.Status.TenantBound = w.TenantBound && m.GetRotation() != nil
	}
	key := ids.key(record.KindSecret, m.GetName())
	op, err := SecretOp(key, revision, m, nil, w)
	if err == nil && c.ExpectRevision != 0 && c.ExpectRevision != revision {
		guard(op.Txn, key, c.ExpectRevision)
	}
	return op, err
}

// SecretWarnings reports settings of a secret that are probably unintended.
func SecretWarnings(v *View, m *pb.Secret) (all []string) {
	for _, name := range secretspec.Exposes(m) {
		if _, ok := v.Secret(NamespaceOf(m.GetTenant(), m.GetNamespace()), name); !ok && name != m.GetName() {
			all = append(all, fmt.Sprintf("secret %q does not exist: rotation fails until it does", name))
		}
	}
	if ttl, every := m.GetTtl(), m.GetRotation().GetEvery(); ttl != nil && every != nil && ttl.AsDuration() <= every.AsDuration() {
		all = append(all, "ttl is not longer than rotation.every: each version expires before it is replaced")
	}
	return all
}

// expiryIndex is the key under which a namespace finds its secrets in the order of their next expiry.
func expiryIndex(at time.Time, name string) string {
	key := binary.BigEndian.AppendUint64(nil, uint64(max(at.UnixMilli(), 0)))
	return policyIndex(record.KindSecret, string(key)+name)
}

// reindexSecret updates the expiry index after a secret has changed. Either version may be nil.
func reindexSecret(p *contentsStep, name string, old, now policyView) {
	if s, ok := old.(*SecretView); ok {
		if at, expires := secretspec.NextExpiry(s.Message); expires {
			tree.Of(p.targets).Delete(expiryIndex(at, name))
		}
	}
	if s, ok := now.(*SecretView); ok {
		if at, expires := secretspec.NextExpiry(s.Message); expires {
			tree.Of(p.targets).Set(expiryIndex(at, name), struct{}{})
		}
	}
}

// ExpiredSecrets lists the secrets that have a version which expired before a time and is still stored
// as active. It does not visit other secrets.
func (v *View) ExpiredSecrets(now time.Time) iter.Seq[Ref] {
	return func(yield func(Ref) bool) {
		prefix, end, more := policyIndex(record.KindSecret, ""), expiryIndex(now, ""), true
		for tenant := range v.Tenants() {
			for ns := range v.Namespaces(tenant.GetName()) {
				in := NamespaceKey{tenant.GetName(), ns.GetName()}
				c, ok := v.contents(in.Tenant, in.Namespace)
				if !ok || c.hold != 0 {
					continue
				}
				tree.Of(c.targets).Ascend(prefix, func(at string, _ struct{}) bool {
					if !strings.HasPrefix(at, prefix) || at >= end {
						return false
					}
					more = yield(Ref{in, record.KindSecret, at[len(end):]})
					return more
				})
				if !more {
					return
				}
			}
		}
	}
}

// PinSecretRegions makes status.replicas list the regions of a secret. A name that is new to the list
// is resolved to the ID of a peer. The other names keep their IDs, so a region that takes one of them
// later receives nothing.
func PinSecretRegions(v *View, m *pb.Secret) error {
	var pinned []*pb.SecretReplicaStatus
	for _, name := range m.GetRegions() {
		before := m.GetStatus().GetReplicas()
		if i := slices.IndexFunc(before, func(r *pb.SecretReplicaStatus) bool { return r.GetRegion() == name }); i >= 0 {
			pinned = append(pinned, before[i])
			continue
		}
		if err := v.CheckRegionName(name); err != nil {
			return err
		}
		region, known := v.RegionNamed(name)
		if !known {
			return fault.Field("secret.regions", "%s is not a peer of this region", valid.Quote(name)).
				WithHint("`supercluster region peer ls` lists the peers")
		}
		if region.IsLocal() {
			return fault.Field("secret.regions", "%s is the local region", valid.Quote(name)).
				WithHint("list only the other regions that receive a copy")
		}
		pinned = append(pinned, &pb.SecretReplicaStatus{Region: name, RegionId: region.idText()})
	}
	m.Status.Replicas = pinned
	return nil
}

// removableSecret rejects the removal of a copy whose home is a peer, which would send it again.
func removableSecret(v *View, ref Ref) error {
	m, ok := v.Secret(ref.NamespaceKey, ref.Name)
	if !ok {
		return nil
	}
	if _, peer := v.RegionNamed(m.Message.GetStatus().GetHomeId()); !peer {
		return nil
	}
	return WritableSecret(m.Message)
}
