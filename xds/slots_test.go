package xds

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"supercluster/xds/resources"
)

// slotModel is an Envoy's listener: it keeps every certificate that it is given, and activates them
// only while all are valid.
type slotModel struct {
	set           *slotSet
	given, active map[int]string
	bad           map[string]bool
	now           time.Time
}

// settle exchanges offers until there are none. Whatever was served and is still listed must be
// served all the time.
func (m *slotModel) settle(t *rapid.T, entries []*entry) {
	served := m.served()
	for _, name := range m.given {
		if m.bad[name] { // the listener had no good certificate, and serves some that it no longer lists
			clear(served)
		}
	}
	for range 200 {
		o, ok := m.set.next(m.set.wanted(entries))
		if !ok {
			return
		}
		m.given[o.slot] = o.name
		valid := true
		for _, name := range m.given {
			valid = valid && !m.bad[name]
		}
		if !valid {
			m.set.reject(o, &rejection{at: m.now}, entries)
			continue
		}
		m.set.accept(o, entries, m.now, time.Second)
		for n, name := range m.given {
			m.active[n] = name
		}
		for _, e := range entries {
			if served[e.name] && !m.served()[e.name] {
				t.Fatalf("%s is not served for a moment: %v", e.name, m.active)
			}
		}
	}
	t.Fatalf("the offers do not end: %v", m.given)
}

func (m *slotModel) served() map[string]bool {
	all := map[string]bool{}
	for _, name := range m.active {
		all[name] = true
	}
	return all
}

// After any change of a listener's certificates, the good ones are served in their order, no others
// are, and exactly the bad ones count as rejected.
func TestSlots_FollowTheCertificates(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := &slotModel{
			set: &slotSet{rejected: map[string]rejectedCertificate{}}, given: map[int]string{}, active: map[int]string{}, bad: map[string]bool{}, now: time.Unix(1000, 0),
		}
		for n := range 16 {
			m.set.slots[n].subscribed = true
		}
		var all []*entry
		for n := range 7 {
			name := fmt.Sprint("/file", n)
			if n%3 == 2 {
				name = resources.CertificateName("default", fmt.Sprint("record", n))
			}
			all, m.bad[name] = append(all, &entry{name: name, exists: true, res: &encoded{version: uint64(n + 10)}}), n < 3
		}
		for range 6 {
			entries := rapid.SliceOfNDistinct(rapid.SampledFrom(all), 1, 6, rapid.ID).Draw(t, "certificates")
			m.now = m.now.Add(time.Minute)
			m.set.expire(m.now, time.Second)
			m.settle(t, entries)
			if !slices.ContainsFunc(entries, func(e *entry) bool { return !m.bad[e.name] }) {
				continue
			}
			for n, e := range entries {
				if _, rejected := m.set.rejected[e.name]; rejected != m.bad[e.name] || !rejected && m.active[n] != e.name {
					t.Fatalf("%s: rejected %t, active are %v", e.name, rejected, m.active)
				}
			}
			for name := range m.served() {
				if !slices.ContainsFunc(entries, func(e *entry) bool { return e.name == name }) {
					t.Fatalf("%s is still served", name)
				}
			}
		}
	})
}
