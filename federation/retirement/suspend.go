package retirement

import (
	"encoding/hex"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"supercluster/federation/transfer"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry/rbac"
)

// silentAfter is well below abandonedAfter, so the copies stop working before the sender serves the originals again.
const silentAfter = 10 * time.Second

// doubts are the copied tokens and etcd users whose sender is silent. It may have abandoned its run, and could then not withdraw them.
type doubts struct {
	reading sync.Mutex
	latest  atomic.Pointer[doubted]
}

// doubted is immutable.
type doubted struct {
	at time.Time
	// lists has the name of the list of arrivals, by the accessor of a token or the setting of an etcd user.
	lists map[string]string
}

// senderOf parses the name of a list of arrivals.
func senderOf(list string) (id [16]byte, rest string) {
	text, rest, _ := strings.Cut(list[len(transfer.ArrivalsPrefix):], "/")
	decoded, _ := hex.DecodeString(text) // no peer has a damaged ID
	copy(id[:], decoded)
	return id, rest
}

// CheckToken suspends a copy from an unfinished retirement, and its descendants, while the sender is silent.
func (m *Mover) CheckToken(policy *rbac.Policy, t *rbac.Token) error {
	if t.GetGrant() == nil {
		return nil
	}
	d, err := m.doubted()
	if err != nil || len(d.lists) == 0 {
		return err
	}
	for ; t != nil; t = policy.Parent(t) {
		if list := d.lists[t.Accessor]; list != "" {
			return state.Read(m.cfg.Region, func(rows state.Reader) error { return m.checkList(rows, list) })
		}
	}
	return nil
}

// CheckEtcdUser is CheckToken for the etcd user that a setting stores.
func (m *Mover) CheckEtcdUser(setting string) error {
	d, err := m.doubted()
	if err != nil || d.lists[setting] == "" {
		return err
	}
	return state.Read(m.cfg.Region, func(rows state.Reader) error { return m.checkList(rows, d.lists[setting]) })
}

// checkList reads the store, so that a takeover or a removal ends a suspension at once.
func (m *Mover) checkList(rows state.Reader, list string) error {
	from, _ := senderOf(list)
	if _, found, err := state.Get(rows, settingKey(list), 0); err != nil || !found {
		return err
	}
	if peer, err := isPeer(rows, from); err != nil || !peer {
		return err
	}
	name := m.cfg.Federation.Homes().Name(from)
	return fault.New(fault.Unavailable,
		"this credential is from an unfinished retirement of region %s, which is silent and may have revoked it", name).
		WithHint("repair the link; if the region is lost, an administrator can run `supercluster region adopt %s`", name)
}

func (m *Mover) doubted() (*doubted, error) {
	if d := m.doubts.latest.Load(); d != nil && time.Since(d.at) < reviewEvery {
		return d, nil
	}
	m.doubts.reading.Lock()
	defer m.doubts.reading.Unlock()
	if d := m.doubts.latest.Load(); d != nil && time.Since(d.at) < reviewEvery {
		return d, nil
	}
	d := &doubted{lists: map[string]string{}}
	var damaged error
	if err := state.Read(m.cfg.Region, func(rows state.Reader) error {
		return state.EachRecord(rows, settingsUnder(transfer.ArrivalsPrefix), 0, func(rec *record.Record) bool {
			list := strings.Clone(rec.Key.Name)
			from, _ := senderOf(list)
			if silence, heard := m.cfg.Federation.Silence(from); heard && silence < silentAfter {
				return true
			}
			var names []string
			names, damaged = transfer.ArrivedCredentials(rec)
			for _, name := range names {
				d.lists[name] = list
			}
			return damaged == nil
		})
	}); err != nil {
		return nil, err
	}
	if damaged != nil {
		return nil, damaged
	}
	d.at = time.Now()
	m.doubts.latest.Store(d)
	return d, nil
}
