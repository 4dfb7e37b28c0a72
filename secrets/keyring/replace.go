package keyring

import (
	"context"
	"fmt"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// Replace discards a ring whose master key is lost, and creates a new one with the configured key. It
// requires that every member is up and sealed, and that nothing needs the ring: no certificate or
// webhook in stored, and no secret value, which the caller has looked for in all tenants. Otherwise its
// error says what prevents it. It returns 0 if there is no ring to replace.
func (r *Ring) Replace(ctx context.Context, stored []registry.SealedRecord, tenantsWithValues []string) (version uint64, err error) {
	m, err := r.open(ctx, record.LevelLinearizable, true)
	if err != nil || m.err == nil {
		return 0, err
	}
	rec, _, _, err := r.cfg.Region.Get(ctx, recordKey(envelopeName), 0, record.LevelLocal)
	if err != nil {
		return 0, err
	}
	keys := r.loadKeys()
	if found := append(r.nodeObstacles(ctx, keys), dataObstacles(keys, stored, tenantsWithValues)...); len(found) > 0 {
		return 0, fault.New(fault.Sealed, "%s; the key ring cannot be replaced because %s", m.err.Message, strings.Join(found, "; ")).
			WithHint("%s; only if the key is lost, follow \"Recover from a lost key\" in %s", strings.TrimSuffix(m.err.Hint, "; see "+keysDoc), keysDoc)
	}
	next, _, err := r.nextMaster(ctx, keys, newest(m.stored).GetVersion()+1)
	if err != nil {
		return 0, err
	}
	txn, err := transaction(m.revision, []write{
		{masterName, m.revision, &pb.StoredKeySet{Keys: []*pb.StoredKey{next.stored}}},
		{envelopeName, rec.ModifyRevision, nextEnvelopes(nil, next, keys.files())},
	})
	if err != nil {
		return 0, err
	}
	for _, prefix := range []string{regionPrefix, tenantPrefix} {
		txn.Then = append(txn.Then, record.TxnOp{Type: record.TxnDeleteRange, Range: recordsWith(prefix)})
	}
	if applied, err := r.propose(ctx, txn); !applied {
		return 0, err
	}
	return next.key.version, nil
}

// nodeObstacles describes the nodes that prevent the replacement of the ring.
func (r *Ring) nodeObstacles(ctx context.Context, keys *Keys) (found []string) {
	if keys.primaryName() == "" {
		found = append(found, "this node has no usable key for a new ring")
	}
	_, down := r.others()
	for _, node := range down {
		found = append(found, "node "+node+" is down")
	}
	for _, reply := range r.ask(ctx, nil) {
		if reply.err != nil {
			found = append(found, "node "+reply.node+" did not respond")
		} else if !reply.status.GetSealed() {
			found = append(found, "node "+reply.node+" is unsealed, so nothing is lost: run the command against that node")
		}
	}
	return found
}

// dataObstacles describes the stored data that needs the ring.
func dataObstacles(keys *Keys, stored []registry.SealedRecord, tenantsWithValues []string) (found []string) {
	if len(tenantsWithValues) > 0 {
		found = append(found, "it encrypts secrets in these tenants: "+firstFew(tenantsWithValues))
	}
	var names []string
	for _, s := range stored {
		if keys.file(s.KeyID) == nil {
			names = append(names, fmt.Sprintf("%s in %s/%s", s.Ref, s.Ref.Tenant, s.Ref.Namespace))
		}
	}
	if len(names) > 0 {
		found = append(found, "it encrypts "+firstFew(names))
	}
	return found
}

func firstFew(names []string) string {
	const most = 5
	if names = slices.Sorted(slices.Values(names)); len(names) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
	}
	return strings.Join(names, ", ")
}
