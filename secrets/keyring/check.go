package keyring

import (
	"context"
	"fmt"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
)

const (
	// retryEvery is how often a sealed node tries its keys again.
	retryEvery = time.Second
	// checkEvery is how often an unsealed node verifies that a restart would not seal it.
	checkEvery = 15 * time.Second
)

// Ready is closed when Run has tried to decrypt the ring once.
func (r *Ring) Ready() <-chan struct{} { return r.ready }

// Reload reads the configured keys again.
func (r *Ring) Reload() {
	r.loadKeys()
	lifecycle.Wake(r.wake)
}

// Run checks the keys and renews the credential of the KMS until ctx ends.
func (r *Ring) Run(ctx context.Context) error {
	tick := time.NewTicker(retryEvery)
	defer tick.Stop()
	r.Check(ctx)
	close(r.ready)
	for checked, seen, renewing := time.Now(), r.master.Load(), true; ; {
		asked := false
		select {
		case <-ctx.Done():
			return nil
		case <-r.wake:
			asked = true
		case <-tick.C:
		}
		if kms := r.keys.Load().KMS; kms != nil {
			limited, cancel := context.WithTimeout(ctx, kmsTimeout)
			err := kms.Renew(limited)
			cancel()
			if err != nil && renewing && ctx.Err() == nil {
				r.cfg.Log.Warn("cannot renew the token of the KMS", "error", err)
			}
			renewing = err == nil
		}
		if s := r.Status(ctx); asked || s.Sealed != nil || r.master.Load() != seen || time.Since(checked) > checkEvery {
			seen = r.master.Load()
			r.Check(ctx)
			checked = time.Now()
		}
	}
}

// Check unseals the node if its keys allow that, and updates its status.
func (r *Ring) Check(ctx context.Context) {
	if r.checking.acquire(ctx) != nil {
		return
	}
	defer r.checking.release()
	m, err := r.open(ctx, record.LevelLocal, true)
	if err != nil {
		return
	}
	var found warning
	var blocked *fault.Error
	switch {
	case m.revision == 0:
		blocked, found.text = r.checkWithoutRing(ctx), r.checkHeld()
	case m.err == nil:
		found = checkRestart(ctx, r.loadKeys().afterRestart(), m)
		m.sets.Clear() // forgets the keys of deleted tenants
	}
	if ctx.Err() == nil {
		r.blocked.Store(blocked)
		r.warning.Store(&found)
		r.announce()
	}
}

// checkWithoutRing returns the reason why a node that is meant to have a key cannot create the ring.
// A key file that works is not read again, because certificates are encrypted directly with it.
func (r *Ring) checkWithoutRing(ctx context.Context) *fault.Error {
	keys := r.keys.Load()
	if keys.Problem != nil || r.blocked.Load() != nil {
		keys = r.loadKeys()
	}
	err := r.foreignKey(keys)
	switch {
	case err != nil:
	case keys.usesKMS():
		_, err = generateMaster(ctx, keys, keys.KMS, 1)
	case keys.Key == nil:
		err = keys.Problem
	}
	if err != nil {
		return r.sealed(err)
	}
	return nil
}

// warning is a problem that does not seal the running node; see Status.
type warning struct {
	text          string
	backupsAtRisk bool
}

// checkRestart returns the warning of an unsealed node.
func checkRestart(ctx context.Context, keys *Keys, m *master) warning {
	if _, err := keys.unwrap(ctx, m.current.stored); err != nil {
		return warning{text: explain(fault.Sealed, "a restart would seal this node", err).Text() + backupsNeedKey, backupsAtRisk: true}
	}
	return warning{text: checkKeys(keys, m)}
}

// checkKeys returns the warning about keys that do decrypt the master key.
func checkKeys(keys *Keys, m *master) string {
	if keys.Problem != nil {
		return asFault(keys.Problem).Text()
	}
	if has, want := m.current.stored.GetWrapper(), keys.primaryName(); has != want {
		return fmt.Sprintf("the master key is still encrypted by %s instead of the configured %s (run `supercluster secret rekey --master` when every node has the new key)", has, want)
	}
	return ""
}

// report is what the log and Config.Changed were last told.
type report struct {
	sealed, warns bool
	keys          string
}

// announce reports a change of the status once.
func (r *Ring) announce() {
	s, before := r.status(), r.reported
	now := report{sealed: s.Sealed != nil, warns: s.Warning != ""}
	for _, file := range r.keys.Load().files() {
		now.keys += file.ID()
	}
	now.keys += fmt.Sprint("/", r.master.Load().revision)
	r.reported = now
	switch {
	case now.sealed && !before.sealed:
		r.cfg.Log.Error("this node is sealed; it serves everything except secrets", "error", s.Sealed)
	case !now.sealed && before.sealed:
		r.cfg.Log.Info("this node is unsealed")
	}
	if now.warns && !before.warns {
		r.cfg.Log.Warn(needsAttention, "problem", s.Warning)
	}
	if r.cfg.Changed != nil && (now.sealed != before.sealed || now.keys != before.keys) {
		r.cfg.Changed()
	}
}
