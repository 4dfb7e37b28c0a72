package federation

import (
	"context"
	"slices"
	"sync"
	"time"

	"supercluster/federation/peering"
	"supercluster/region/noderpc"
	"supercluster/region/record"
	"supercluster/region/state"
)

const (
	// isolatedAfter is how long all peers must be silent for writes to get a warning. It is shorter than the
	// silence that allows a takeover.
	isolatedAfter = 3 * time.Second
	// unimportedAfter is the same for peers that are heard, but do not import from this region.
	unimportedAfter = 5 * time.Second
	// unimportedFor is how long a node relies on one announcement. The leader repeats it every second.
	unimportedFor = 1500 * time.Millisecond
)

// Isolation returns why the writes of this region currently reach none of its peers, or "" if they do or
// it has none. It runs for every write, and reads only memory.
func (h Homes) Isolation() string {
	f := h.f
	peers, _ := f.peers.Locations()
	if len(peers) == 0 {
		return ""
	}
	if _, healing := f.peers.HealingSince(); healing {
		return "is fenced while it recovers from its peers"
	}
	if !slices.ContainsFunc(peers, f.hears) {
		return "reaches no working peer"
	}
	if f.progress.Ages.Stamp() < f.contact.unimportedUntil.Load() {
		return "has no peer that imports from it"
	}
	return ""
}

func (f *Federation) hears(p *peering.Peer) bool {
	if age, known := f.Age(p.ID); known && age < isolatedAfter { // unlike Silence, it takes no lock
		return true
	}
	if silence, heard := f.Silence(p.ID); heard {
		return silence < isolatedAfter
	}
	return f.uplinks.Responds(p.ID)
}

// announceUnimported informs all nodes if no peer imports from this region, which only the leader can see.
func (c *contact) announceUnimported(ctx context.Context) {
	c.mu.Lock()
	idle := time.Since(c.imported)
	c.mu.Unlock()
	if idle < unimportedAfter && !c.cloned() {
		c.unimportedUntil.Store(0)
		return
	}
	c.markUnimported()
	ctx, cancel := context.WithTimeout(ctx, unimportedFor-time.Second)
	defer cancel()
	var calls sync.WaitGroup
	for _, node := range c.f.here.Store.Alive() {
		if node != c.f.here.Node {
			calls.Go(func() { _, _ = c.f.here.Store.Call(ctx, node, noderpc.Unimported, nil) }) // the next round repeats it
		}
	}
	calls.Wait()
}

// cloned reports whether the region exports nothing because another copy of it is running.
func (c *contact) cloned() bool {
	var row record.Federation
	err := c.f.here.Read(func(r state.Reader) (err error) {
		row, _, err = state.ReadFederation(r)
		return err
	})
	return err == nil && row.Fence == record.FenceClone
}

func (c *contact) markUnimported() {
	c.unimportedUntil.Store(c.f.progress.Ages.Stamp() + int64(unimportedFor))
}

// HandleUnimported serves noderpc.Unimported.
func (f *Federation) HandleUnimported(context.Context, string, []byte) ([]byte, error) {
	f.contact.markUnimported()
	return nil, nil
}
