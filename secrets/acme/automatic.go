package acme

import (
	"cmp"
	"context"
	"maps"
	"time"

	"google.golang.org/protobuf/proto"

	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/acmespec"
)

const (
	// maxWrites limits the changes of automatic certificates in one scan, so that orders start in the meantime.
	maxWrites = 100
	// writePause follows a failed write, such as one that exceeds a quota. It applies to that tenant.
	writePause = 10 * time.Second
)

// automatic is what the leader remembers about the certificates of listeners with `acme`.
type automatic struct {
	// settled is the last view that needed no write.
	settled *registry.View
	// unusedSince has the certificates that no listener needs. They are not renewed.
	unusedSince map[record.Key]time.Time
	pausedUntil map[uint32]time.Time
	// checked spares decrypting each certificate in each scan to compare its tenant binding.
	checked map[record.Key]checkedBinding
}

type checkedBinding struct {
	created     uint64
	tenantBound bool
}

// reconcile creates and updates the certificates that listeners need, and deletes those that have been unused for long.
func (t *term) reconcile(ctx context.Context, now time.Time) {
	if t.cfg.KeepUnused == 0 {
		return
	}
	if t.checked == nil {
		t.checked, t.pausedUntil = map[record.Key]checkedBinding{}, map[uint32]time.Time{}
	}
	maps.DeleteFunc(t.pausedUntil, func(_ uint32, until time.Time) bool { return now.After(until) })
	v, writes := t.cfg.Region.View(), 0
	write := func(key record.Key, do func() error) {
		t.settled = nil
		if writes == maxWrites || !t.pausedUntil[key.Tenant].IsZero() {
			return
		}
		writes++
		if err := do(); err != nil && ctx.Err() == nil {
			t.pausedUntil[key.Tenant] = now.Add(writePause)
			t.cfg.Log.Warn("cannot write the certificate for a listener with acme", "certificate", key.Name, "error", describe(err))
		}
	}
	if t.settled != v {
		t.settled = v
		wanted := map[record.Key]acmespec.State{}
		for _, in := range registry.ACMENamespaces(v) {
			if v.Hold(in) == 0 && (t.cfg.Stores == nil || t.cfg.Stores(in)) {
				maps.Copy(wanted, registry.WantedCertificates(v, in))
			}
		}
		t.noteUnused(v, wanted, now)
		for key, next := range wanted {
			if !t.current(v, key, next) {
				write(key, func() error { return t.put(ctx, v, key, next) })
			}
		}
	}
	for key, since := range t.unusedSince {
		if c, ok := registry.ACMECertificate(v, key); ok && now.Sub(since) > t.cfg.KeepUnused {
			write(key, func() error {
				_, err := t.cfg.commit(ctx, c.ModifyRevision, "no listener needs it", record.TxnOp{Type: record.TxnDelete, Key: key})
				return err
			})
		}
	}
}

func (t *term) noteUnused(v *registry.View, wanted map[record.Key]acmespec.State, now time.Time) {
	before := t.unusedSince
	t.unusedSince = map[record.Key]time.Time{}
	for key, c := range registry.ACMECertificates(v) {
		if _, used := wanted[key]; used || !c.Message.GetAutomatic() || v.HoldAt(key) != 0 {
			continue
		}
		t.unusedSince[key] = cmp.Or(before[key], now)
		delete(t.checked, key)
	}
}

// current reports whether the stored certificate has the wanted settings. It copies `reissue`, which users can set.
func (t *term) current(v *registry.View, key record.Key, wanted acmespec.State) bool {
	c, ok := registry.ACMECertificate(v, key)
	if !ok {
		return false
	}
	wanted.Certificate.Acme.Reissue = c.Message.GetAcme().GetReissue()
	binding := checkedBinding{c.CreateRevision, wanted.Secrets.GetTenantBound()}
	if t.checked[key] != binding {
		stored, err := registry.OpenACME(t.cfg.Key, c.Message)
		if err != nil || stored.Secrets.GetTenantBound() != binding.tenantBound {
			return false
		}
		t.checked[key] = binding
	}
	return proto.Equal(c.Message.GetAcme(), wanted.Certificate.GetAcme())
}

// put writes the settings of an automatic certificate, unless its record has changed since the view.
func (t *term) put(ctx context.Context, v *registry.View, key record.Key, next acmespec.State) (err error) {
	var old acmespec.State
	var revision uint64
	if c, ok := registry.ACMECertificate(v, key); ok {
		if old, err = registry.OpenACME(t.cfg.Key, c.Message); err != nil {
			return err
		}
		revision = c.ModifyRevision
	}
	if err := next.Continue(old); err != nil {
		return err
	}
	m, err := registry.SealACME(t.cfg.Key, next, randomID)
	if err != nil {
		return err
	}
	put := record.TxnOp{Type: record.TxnPut, Key: key}
	if put.Value, err = proto.Marshal(m); err == nil {
		_, err = t.cfg.commit(ctx, revision, "a listener needs it", put)
	}
	return err
}
