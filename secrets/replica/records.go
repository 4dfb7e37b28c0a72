package replica

import (
	"context"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
)

// actor is the author of the writes of this package.
const actor = "replication"

// secretID identifies a secret in this region.
type secretID struct {
	tenant, namespace uint32
	name              string
	// certificate is set if the name is that of a certificate.
	certificate bool
}

// idOf returns the secret that a record of the kind secret or secret-replica belongs to.
func idOf(k record.Key) secretID {
	name, _, _ := strings.Cut(k.Name, "\x00")
	return secretID{k.Tenant, k.Namespace, name, k.Kind == record.KindCertificate || k.Kind == record.KindCertificateReplica}
}

func (id secretID) key() record.Key {
	return record.Key{Shard: record.ShardData, Tenant: id.tenant, Namespace: id.namespace, Kind: record.KindSecret, Scope: record.ScopeRegion, Name: id.name}
}

// replicaKey returns the key of a version from the region with an alias, or of the metadata for 0.
func (id secretID) replicaKey(alias uint32, version uint64) record.Key {
	k := id.key()
	if version > 0 {
		k = registry.SecretValueKey(k, version)
	}
	k.Kind, k.Scope = record.KindSecretReplica, alias
	return k
}

// replicaRange returns the range of all records of the secret from the region with an alias.
func (id secretID) replicaRange(alias uint32) record.Range {
	rng := registry.SecretValues(id.key())
	rng.Kind, rng.Scope, rng.From = record.KindSecretReplica, alias, id.name
	return rng
}

// replicas describes the records of one secret from one region.
type replicas struct {
	// metadata is nil if there is no such record, and empty if the record is malformed.
	metadata *pb.StoredSecretReplica
	// revision is the local revision of the metadata.
	revision uint64
	// versions has the numbers of the versions that have a record.
	versions map[uint64]bool
}

func readReplicas(rows state.Reader, id secretID, alias uint32) (replicas, error) {
	rec, found, err := state.Get(rows, id.replicaKey(alias, 0), 0)
	if err != nil {
		return replicas{}, err
	}
	out := replicas{revision: rec.ModifyRevision, versions: map[uint64]bool{}}
	if found {
		out.metadata = decode(rec.Value)
	}
	rng := id.replicaRange(alias)
	rng.From += "\x00"
	err = state.EachHead(rows, rng, func(r *record.Record) error {
		if n, err := strconv.ParseUint(r.Key.Name[len(rng.From):], 16, 64); err == nil && n > 0 {
			out.versions[n] = true
		}
		return nil
	})
	return out, err
}

// decode returns an empty message for a malformed record.
func decode(value []byte) *pb.StoredSecretReplica {
	rec := &pb.StoredSecretReplica{}
	if (proto.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(value, rec) != nil {
		rec.Reset()
	}
	return rec
}

// version reads the record of a version. The message is empty if there is none.
func (r *Runner) version(ctx context.Context, id secretID, alias uint32, version uint64) (*pb.StoredSecretReplica, error) {
	rec, _, _, err := r.cfg.Region.Get(ctx, id.replicaKey(alias, version), 0, record.LevelLocal)
	return decode(rec.Value), err
}

func write(message string) registry.Write {
	return registry.Write{Writer: record.Writer{Time: time.Now().UnixNano(), Actor: actor, Message: message}}
}

// propose commits a transaction, and returns errChanged if its comparisons fail.
func (r *Runner) propose(ctx context.Context, op record.Op) error {
	res, err := r.cfg.Region.Propose(ctx, op)
	if err == nil && res.Txn != nil && !res.Txn.Succeeded {
		return errChanged
	}
	return err
}
