package upstream

import (
	"cmp"
	"sync/atomic"
	"time"
)

// Endpoint is one address of a cluster. It stays valid after it is removed.
type Endpoint struct {
	cluster *Cluster
	address string

	pool             atomic.Pointer[pool]
	priority         atomic.Uint32
	healthy, removed atomic.Bool // written with Cluster.mu
	unreachable      atomic.Bool // the last dial has failed
	down             atomic.Bool // it is avoided until a dial succeeds; written with Cluster.mu
	stall            stall
	sessions         sessions
	outlier          outlier
	lastError        atomic.Pointer[lastError]

	active                    *atomic.Int64
	issued, succeeded, failed atomic.Uint64 // since the last load report

	// Cluster.mu guards the rest.
	member     *member
	probe      *probe // nil if it is not checked
	stopRedial func() // valid while it is down
	failsCheck bool
	checkError error         // of the last check that failed
	up         bool          // healthy, apart from ejection
	upSince    time.Duration // when slow start began
}

// Address returns the IP address and port, or the path of the Unix socket.
func (e *Endpoint) Address() string { return e.address }

// Usable reports whether the endpoint is still a healthy member of its cluster.
func (e *Endpoint) Usable() bool { return e.healthy.Load() && !e.removed.Load() }

// Begin counts a request or a TCP session until End.
func (e *Endpoint) Begin() {
	e.active.Add(1)
	e.issued.Add(1)
	e.cluster.stats.AddActive(1)
}

// End ends what Begin counted. failed affects only load reports.
func (e *Endpoint) End(failed bool) {
	e.active.Add(-1)
	if failed {
		e.failed.Add(1)
	} else {
		e.succeeded.Add(1)
	}
	e.cluster.stats.AddActive(-1)
	e.cluster.dispatch()
}

// update requires Cluster.mu, like the other methods below.
func (e *Endpoint) update(m *member) {
	cfg, old := e.cluster.config.Load(), e.member
	e.member = m
	e.priority.Store(m.locality.priority)
	via := cmp.Or(e.cluster.former, cfg).transport(m.label)
	t := target{network: "tcp", address: e.address, fallback: m.fallback, transport: via.to(m.host), options: cfg.options}
	t.mayShare = e.cluster.set.mayShare(cfg, via, m)
	if m.unix {
		t.network = "unix"
	}
	// The server changes the locality to make proxies reconnect.
	if old == nil || old.locality.localityID != m.locality.localityID || !t.equal(e.pool.Load().target) {
		e.replacePool(t)
		e.forgetDown()
		e.readmit()
	}
	e.updateProbe(cfg, t, old == nil)
	e.updateHealth()
}

func (e *Endpoint) replacePool(t target) {
	if old := e.pool.Swap(&pool{endpoint: e, target: &t}); old != nil {
		old.retire()
	}
}

// updateHealth combines the assignment, the check and ejection. An endpoint that becomes unhealthy drains its pool.
func (e *Endpoint) updateHealth() {
	up := e.member.serving && !e.failsCheck
	if up && !e.up {
		e.upSince = e.cluster.set.tasks.now()
	}
	e.up = up
	if healthy := up && !e.outlier.ejected; e.healthy.Load() != healthy {
		e.cluster.changed()
		if e.healthy.Store(healthy); !healthy {
			e.replacePool(*e.pool.Load().target)
		}
	}
}

// foundUnhealthy follows a failed check or an ejection.
func (e *Endpoint) foundUnhealthy() {
	e.updateHealth()
	if e.cluster.config.Load().closeSessions {
		e.sessions.evict(e.cluster.set.tasks)
	}
}

func (e *Endpoint) remove() {
	e.removed.Store(true)
	e.stopProbe()
	e.forgetDown()
	e.readmit()
	e.pool.Load().retire()
}
