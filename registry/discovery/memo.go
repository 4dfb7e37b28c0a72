package discovery

import (
	"context"
	"encoding/json"
	"strings"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// A memo is a setting named discovery/TENANT/NAMESPACE/NAME/PART, with a value in JSON. Unlike a record
// in the namespace, a setting takes no data revision and counts toward no quota.
const (
	memoPrefix = "discovery/"
	guardPart  = "guard"
	exportPart = "register"
)

// memos is what earlier leaders have stored about one resource.
type memos struct {
	guard  guardMemo
	export *exportMemo // nil if nothing is registered in the source
}

// loadMemos waits for the writes of earlier leaders, and reads their memos.
func (r *Runner) loadMemos(ctx context.Context) (map[registry.Ref]*memos, error) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	if err := r.catchUp(ctx); err != nil {
		return nil, err
	}
	all := map[registry.Ref]*memos{}
	rng := record.Range{Shard: record.ShardSystem, Kind: record.KindSetting, Scope: record.ScopeRegion, From: memoPrefix, To: record.PrefixEnd(memoPrefix)}
	for {
		found, _, err := r.cfg.Region.Range(ctx, rng, 0, record.LevelLocal)
		if err != nil || len(found.Records) == 0 {
			return all, err
		}
		for i := range found.Records {
			rec := &found.Records[i]
			if err := decodeMemo(all, rec); err != nil {
				r.cfg.Log.Warn("ignoring a setting that cannot be decoded", "name", rec.Key.Name, "error", err)
			}
			rng.From = rec.Key.Name + "\x00"
		}
	}
}

func decodeMemo(all map[registry.Ref]*memos, rec *record.Record) error {
	parts := strings.Split(rec.Key.Name, "/")
	if len(parts) != 5 {
		return fault.New(fault.Corrupt, "the name has %d parts", len(parts))
	}
	ref := refTo(registry.NamespaceOf(parts[1], parts[2]), parts[3])
	if all[ref] == nil {
		all[ref] = &memos{}
	}
	switch parts[4] {
	case guardPart:
		return json.Unmarshal(rec.Value, &all[ref].guard)
	case exportPart:
		return json.Unmarshal(rec.Value, &all[ref].export)
	}
	return nil
}

// storeMemo writes a part of the memos of a resource, or deletes it if value is nil.
func (r *Runner) storeMemo(ctx context.Context, ref registry.Ref, part string, value any) (err error) {
	op := record.TxnOp{Type: record.TxnDelete, Key: record.Key{
		Shard: record.ShardSystem, Kind: record.KindSetting, Scope: record.ScopeRegion,
		Name: memoPrefix + strings.Join([]string{ref.Tenant, ref.Namespace, ref.Name, part}, "/"),
	}}
	if value != nil {
		op.Type = record.TxnPut
		if op.Value, err = json.Marshal(value); err != nil {
			return fault.Wrap(fault.Internal, err, "cannot encode the state of a provider")
		}
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	_, err = r.cfg.Region.Propose(ctx, record.Op{Type: record.OpTxn, Txn: &record.Txn{
		Shard: record.ShardSystem, Then: []record.TxnOp{op}, Writer: record.Writer{Time: time.Now().UnixNano(), Actor: actorOf(ref)},
	}})
	return err
}
