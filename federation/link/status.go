package link

import (
	"fmt"
	"time"

	"supercluster/internal/base/fault"
)

// State is the state of a link.
type State uint8

// The states.
const (
	Connecting State = iota // no connection; the next attempt follows soon
	Up                      // connected, and applied positions advance
	Stalled                 // applied positions did not advance; lasts until one does, whether connected or not
	Refused                 // the peer or this end refuses the connection, which an operator must fix; attempts continue every RefusedWait
)

// String returns the name of the state.
func (s State) String() string {
	switch s {
	case Connecting:
		return "connecting"
	case Up:
		return "up"
	case Stalled:
		return "stalled"
	case Refused:
		return "refused"
	default:
		return "unknown"
	}
}

// Status describes a link at the time of the call.
type Status struct {
	Region   [16]byte
	State    State
	Since    time.Time // begin of State
	Err      error     // last error, kept after the link is up again; nil if there was none
	Attempts int       // attempts to connect since the link was last up
	Stalls   int       // connections closed by the watchdog
	Address  string    // of the main connection; empty without one
	Peer     Peer      // of the main connection; zero without one
	Stats    Stats     // totals of the open connections
}

// Status returns the status of the link.
func (l *Link) Status() Status {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.status
	if l.conn == nil {
		s.Address, s.Peer = "", Peer{}
		return s
	}
	s.Peer, s.Stats = l.conn.Peer(), l.conn.Stats()
	for _, c := range l.extras {
		s.Stats.add(c.Stats())
	}
	return s
}

func (s *Stats) add(o Stats) {
	s.RTT = min(s.RTT, o.RTT)
	s.WireIn, s.WireOut = s.WireIn+o.WireIn, s.WireOut+o.WireOut
	s.PayloadIn, s.PayloadOut = s.PayloadIn+o.PayloadIn, s.PayloadOut+o.PayloadOut
	s.PacketsOut, s.Lost = s.PacketsOut+o.PacketsOut, s.Lost+o.Lost
	s.Connections += o.Connections
}

// Progress reports the position of a feed: its head as the peer named it, and what is applied here. The link is up only
// while feeds that are behind advance. The chunks of a snapshot are reported as a feed of their own while it is applied.
func (l *Link) Progress(feed string, head, applied uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.conn == nil {
		return
	}
	now := time.Now()
	l.lastProgress = now
	if l.watchdog.report(feed, head, applied, now) && l.status.State == Stalled {
		l.setState(Up)
	}
}

// Backlog tells the link whether much data remains to be fetched from the peer. Then it may use more connections.
func (l *Link) Backlog(much bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.backlog = much
}

// setState changes the state. The caller holds l.mu.
func (l *Link) setState(s State) {
	if s == Up {
		l.status.Attempts = 0
	}
	if l.status.State != s {
		l.log.Info("link to a region changed state", "region", fmt.Sprintf("%x", l.cfg.Region), "state", s.String(), "was", l.status.State.String())
		l.status.State, l.status.Since = s, time.Now()
	}
}

// connected records a new main connection. A stalled link remains so until a position advances.
func (l *Link) connected(c *Conn, address string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conn, l.status.Address = c, address
	l.watchdog.reset()
	l.lastProgress = time.Now()
	if l.status.State != Stalled {
		l.setState(Up)
	}
}

// checkProgress returns an error if a feed stalled, or if Progress was not called for LinkConfig.Silence. It then counts a
// stall.
func (l *Link) checkProgress(now time.Time) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	var err error
	if s, stalled := l.watchdog.check(now); stalled {
		err = fault.New(fault.Unavailable, "feed %s has been stuck at %d of %d for %v", s.feed, s.applied, s.head, s.lasted.Round(time.Millisecond))
	} else if l.cfg.Silence > 0 && now.Sub(l.lastProgress) >= l.cfg.Silence {
		err = fault.New(fault.Unavailable, "no progress was reported for %v", l.cfg.Silence)
	}
	if err != nil {
		l.status.Stalls++
		l.status.Err = err
		l.end.metrics.stalls.Add(1)
		l.setState(Stalled)
	}
	return err
}

// introductionTime is how long a new link expects to be rejected. Two regions do not learn of each other at the same time.
const introductionTime = 10 * time.Second

// failed records why there is no connection, and reports whether the error is permanent.
func (l *Link) failed(err error) (refused bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err == nil {
		err = fault.New(fault.Unavailable, "the connection is no longer in use")
	}
	refused = permanent(err)
	if RejectedByPeer(err) && time.Since(l.started) < introductionTime {
		l.log.Info("a region does not accept this one yet", "region", fmt.Sprintf("%x", l.cfg.Region), "error", err)
	} else if l.warned != err.Error() {
		l.warned = err.Error()
		l.log.Warn("cannot connect to a region", "region", fmt.Sprintf("%x", l.cfg.Region), "error", err)
	}
	l.status.Err = err
	switch {
	case refused:
		l.setState(Refused)
	case l.status.State != Stalled:
		l.setState(Connecting)
	}
	return refused
}
