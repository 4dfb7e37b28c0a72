package xds

import (
	"strings"
	"sync/atomic"
	"weak"

	"google.golang.org/grpc/mem"

	"supercluster/registry/intention"
	"supercluster/xds/resources"
)

// encoded is a version of a resource in the encodings of both protocols.
type encoded struct {
	version uint64
	delta   mem.Buffer
	sotw    mem.Buffer
	message []byte
	marks   resources.Marks
	missing resources.Features  // guarded by the lock of the cache
	zones   map[string]*encoded // forms for the clients of some zones
	hosts   map[string]*encoded // the virtual hosts in a route configuration, by name
	plain   *encoded            // a listener without logs and traces; nil if it has none
	host    *hostSource         // what a virtual host was built from; guarded by the lock of the cache

	foreign    string            // of the listener of a callTarget; see ir.Resolution
	own        *encoded          // that listener for the clients that do not fall back; see subscription.stays
	intentions *intention.Policy // see resources.Resource
	expires    int64             // see resources.Resource
	// expand is set instead of the bytes of a resource that is rarely sent twice, or has most of them in common with others.
	expand func() *resources.Resource
	// sent is the last result of expanded. Streams that need it before the next garbage collection share it.
	sent atomic.Pointer[weak.Pointer[encoded]]
}

func encodedOf(r *resources.Resource) *encoded {
	e := &encoded{
		version: r.Version, delta: mem.SliceBuffer(r.Delta), sotw: mem.SliceBuffer(r.SotW), message: r.Message, zones: formsOf(r.Zones),
		marks: r.Marks, missing: r.Missing, intentions: r.Intentions, expires: r.Expires, expand: r.Expand,
	}
	if r.Plain != nil {
		e.plain = encodedOf(r.Plain)
	}
	return e
}

// expanded returns the version with its bytes.
func (e *encoded) expanded() *encoded {
	if e.expand == nil {
		return e
	}
	if sent := e.sent.Load(); sent != nil {
		if whole := sent.Value(); whole != nil {
			return whole
		}
	}
	whole := encodedOf(e.expand())
	e.sent.Store(new(weak.Make(whole)))
	return whole
}

// entry is a resource name: what is published under it, and the streams that subscribe to it. It exists as long as it
// has either.
type entry struct {
	name string
	// id represents the entry in the name sets of subscriptions, to save memory; 0 if it is in no table.
	id    uint32
	table *table // nil if it is in none
	// res is the newest version. It outlives the resource, since a stream that must keep the resource a little longer
	// sends it again. Nil if nothing was ever published; endpoints always have one.
	res    *encoded
	exists bool
	// retained is set if the service is gone and the resource stays for the clients that name it.
	retained bool
	// good is the last version that a client acknowledged, refused the last that one rejected. Streams change both under the read lock.
	good    atomic.Pointer[encoded]
	refused atomic.Pointer[refusedVersion]
	blame   atomic.Pointer[blame]
	// earlier is the version of a protected host that was good when the newest was published.
	earlier *encoded
	// held is the version that clients get while the newest is held back; nil if it is not.
	held *encoded
	// secrets are the names of the secrets that a listener or cluster names.
	secrets   []string
	subs      idSet // the subscriptions that name it, by their ids in table.subscribers
	wildcards []*wildcardSet
}

// eachSubscriber calls visit with the subscriptions that name the entry.
func (e *entry) eachSubscriber(visit func(sub *subscription)) {
	for id := range e.subs.all() {
		visit(e.table.subscribers.at(id))
	}
}

func compareEntries(a, b *entry) int { return strings.Compare(a.name, b.name) }

// sentEntry is an entry and the version of it that was sent.
type sentEntry struct {
	*entry
	version *encoded
}

// served returns the version of a resource that clients get.
func (e *entry) served() *encoded {
	if e.held != nil {
		return e.held
	}
	return e.res
}
