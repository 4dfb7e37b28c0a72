package wire

import (
	"slices"

	"supercluster/internal/base/lifecycle"
)

// A member is alive as soon as it connects, which can be long before it has loaded its state. So liveness requests and
// their responses also say whether the sender takes work.
const flagWorking = 1

// SetWorking tells the other members whether this node takes work. At first it does not.
func (w *Wire) SetWorking(working bool) {
	w.working.Store(working)
	for _, l := range w.peers.Load().links {
		lifecycle.Wake(l.pingNow)
	}
}

// OnlyWorking removes the other members that do not take work from names.
func (w *Wire) OnlyWorking(names []string) []string {
	return slices.DeleteFunc(names, func(name string) bool {
		l := w.link(name)
		return l != nil && !l.working.Load()
	})
}

func (w *Wire) livenessPayload() []byte {
	if w.working.Load() {
		return []byte{flagWorking}
	}
	return []byte{0}
}

func (l *link) readLiveness(payload []byte) {
	l.working.Store(len(payload) > 0 && payload[0]&flagWorking != 0)
}
