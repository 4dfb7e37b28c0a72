package node

import (
	"context"

	"supercluster/secrets/store"
)

// runSecretExpiry marks the expired versions of secrets while this node leads.
func (p *process) runSecretExpiry(ctx context.Context) error {
	e, err := store.NewExpirer(p.secret.Store, p.region, p.telemetry.Log().With("part", "secrets"), p.telemetry.Meter("secrets"))
	if err != nil {
		return err
	}
	return e.Run(ctx)
}
