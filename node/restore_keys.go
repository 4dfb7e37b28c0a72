package node

import (
	"context"

	"supercluster/internal/base/fault"
	"supercluster/node/config"
	"supercluster/region/record"
	rowstate "supercluster/region/state"
	"supercluster/registry"
	"supercluster/secrets/keyring"
)

// keyWarnings says what the restored node will not be able to decrypt.
func (r *inspectedRows) keyWarnings(ctx context.Context, c config.Server, view *registry.View) (all []string) {
	var source keySource
	defer source.close()
	missing, err := source.configure(c)
	if err != nil {
		all = append(all, "the server will not start: "+err.Error())
	}
	for _, err := range missing {
		all = append(all, "the server will start sealed: "+err.Error())
	}
	ring := keyring.New(keyring.Config{Region: restoredRing{r.rows}, Load: source.load})
	if sealed := ring.Status(ctx).Sealed; sealed != nil {
		all = append(all, "the secrets are restored, but cannot be read until their key is supplied: "+sealed.Text())
	}
	return append(all, registry.SecretProblems(view, ring.Envelope())...)
}

// restoredRing is a read-only keyring.Region over the rows of a backup.
type restoredRing struct{ rows *rowstate.Memory }

func (r restoredRing) Get(_ context.Context, k record.Key, _ uint64, _ record.Level) (record.Record, bool, record.Freshness, error) {
	rec, found, err := rowstate.Get(r.rows, k, 0)
	return rec, found, record.Freshness{}, err
}

func (r restoredRing) Range(_ context.Context, rng record.Range, _ uint64, _ record.Level) (record.RangeResult, record.Freshness, error) {
	found, err := rowstate.ReadRange(r.rows, rng, 0)
	return found, record.Freshness{}, err
}

func (restoredRing) Propose(context.Context, record.Op) (record.Result, error) {
	return record.Result{}, fault.New(fault.Unsupported, "a backup cannot be changed")
}
