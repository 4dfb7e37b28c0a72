package link

import "time"

const (
	// eagerFor is how long a link makes short attempts without pauses after it has lost a connection.
	eagerFor = 10 * time.Minute
	// shortAttempt is the least timeout of such an attempt. QUIC sends its first packet again after
	// 0.2, 0.6, 1.4 and 3 s, so a long attempt is mostly silent.
	shortAttempt = time.Second
	// patientEvery is how often a round still gets the full timeout, in case the path has become slower.
	patientEvery = 30 * time.Second
)

// dialPace makes a link notice the end of a partition quickly. Attempts that fail at once, such as
// those that a busy peer rejects, are left to the backoff.
type dialPace struct {
	handshake time.Duration // the duration of the last successful attempt
	lost      time.Time     // when the last connection ended
	patient   time.Time     // when the last round with the full timeout began
}

func (p *dialPace) disconnected(now time.Time) { p.lost, p.patient = now, time.Time{} }

// timeout returns the timeout for each attempt of a round that begins now.
func (p *dialPace) timeout(now time.Time, full time.Duration) time.Duration {
	if now.Sub(p.lost) >= eagerFor || now.Sub(p.patient) >= patientEvery {
		p.patient = now
		return full
	}
	return min(max(2*p.handshake, shortAttempt), full)
}

// skipsPause reports whether a failed round has taken long enough for the next to follow at once.
func (p *dialPace) skipsPause(began, now time.Time) bool {
	return now.Sub(p.lost) < eagerFor && now.Sub(began) >= shortAttempt
}
