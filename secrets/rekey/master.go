package rekey

import (
	"cmp"
	"context"
	"fmt"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/secrets/keyring"
)

// maxWarnings limits the undecryptable certificates and webhooks that a response names.
const maxWarnings = 20

func (r *Rotator) stepMaster(ctx context.Context, v *registry.View, target uint64, writer record.Writer) (*pb.RekeyResponse, error) {
	if target == 0 {
		begun, err := r.ring.BeginMaster(ctx)
		if fault.Is(err, fault.Sealed) {
			return r.replaceRing(ctx, v, err)
		}
		if err != nil {
			return nil, err
		}
		keys, err := r.ring.CountKeys(ctx)
		total := keys + uint64(len(registry.SealedRecords(v)))
		return &pb.RekeyResponse{Target: begun.Version, Total: total, Resumed: begun.Resumed, Warnings: begun.Warnings}, err
	}
	key, err := r.ring.MasterKey(ctx)
	if err != nil {
		return nil, err
	}
	resp := &pb.RekeyResponse{Target: target}
	if resp.Finished, err = finished(key, target); resp.Finished || err != nil {
		return resp, err
	}
	until := time.Now().Add(r.stepTime)
	keysLeft, keys, err := r.ring.RewrapKeys(ctx, until)
	if err != nil {
		return nil, err
	}
	resp.Total, resp.Done = uint64(keys), uint64(keys-keysLeft)
	clean, skipped, err := r.reseal(ctx, v, until, writer, resp)
	if err != nil || !clean || keysLeft > 0 {
		return resp, err
	}
	if r.BeforeFinish != nil {
		if err := r.BeforeFinish(ctx); err != nil {
			return nil, err
		}
	}
	warnings, err := r.ring.FinishMaster(ctx, target)
	resp.Finished, resp.Warnings = true, append(skipped, warnings...)
	return resp, err
}

// reseal encrypts certificates and webhooks with the current key, and adds them to the counts of resp.
// It reports whether it found nothing to do, and describes the records that it cannot decrypt.
func (r *Rotator) reseal(ctx context.Context, v *registry.View, until time.Time, writer record.Writer, resp *pb.RekeyResponse) (clean bool, skipped []string, err error) {
	keys := r.ring.Envelope()
	current, err := keys.Resolve("")
	if err != nil {
		return false, nil, err
	}
	writer.Message = cmp.Or(writer.Message, "encrypt with a new key")
	clean = true
	for _, s := range registry.SealedRecords(v) {
		if resp.Total++; s.KeyID == current.ID() {
			resp.Done++
			continue
		}
		if !clean && time.Now().After(until) {
			continue
		}
		k, err := s.Key(v)
		if err != nil {
			return false, nil, err
		}
		rec, found, _, err := r.region.Get(ctx, k, 0, record.LevelLocal)
		if err != nil || !found {
			return false, nil, err
		}
		err = registry.Reseal(keys, s.Ref, &rec, keyring.Random)
		if why, ok := fault.As(err); ok && (why.Kind == fault.Invalid || why.Kind == fault.Corrupt || why.Kind == fault.Unsupported) {
			if len(skipped) < maxWarnings {
				skipped = append(skipped, fmt.Sprintf("%s in %s/%s was skipped: %s; apply it again with its key or secret", s.Ref, s.Ref.Tenant, s.Ref.Namespace, why.Message))
			}
			continue
		} else if err != nil {
			return false, nil, err
		}
		applied, err := r.replace(ctx, []record.Record{rec}, writer)
		if err != nil {
			return false, nil, err
		}
		if clean = false; applied {
			resp.Done++
		}
	}
	return clean, skipped, nil
}

// replaceRing gives a region whose key is lost a new ring, if the old one protects nothing any more.
// Otherwise the error says what prevents that.
func (r *Rotator) replaceRing(ctx context.Context, v *registry.View, sealed error) (*pb.RekeyResponse, error) {
	var withValues []string
	for tenant := range v.Tenants() {
		if n, err := r.countValues(ctx, v, tenant.GetName()); err != nil {
			return nil, err
		} else if n > 0 {
			withValues = append(withValues, tenant.GetName())
		}
	}
	version, err := r.ring.Replace(ctx, registry.SealedRecords(v), withValues)
	if version == 0 {
		return nil, cmp.Or(err, sealed)
	}
	return &pb.RekeyResponse{Target: version, Finished: true, Warnings: []string{
		"no node could decrypt the key ring and nothing was encrypted with it, so it was replaced by a new one",
	}}, nil
}
