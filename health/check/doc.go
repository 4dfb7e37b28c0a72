// Package check is the state machine of one health check: results in, transitions out.
//
// It decides how single results become the health of a check: by the thresholds rise and fall, the first result, flap
// damping, the expiry of a TTL check and the guard against mass expiry. It is pure: package health probes, writes, and
// passes the time as an argument.
//
// The rules:
//
//   - The first result of a check that has no health yet decides at once.
//   - A passing or warning check becomes critical after Fall failures in a row. Any success in between restarts the
//     count.
//   - With Warn, a passing check becomes warning after that many failures in a row, on its way to critical.
//   - A critical check becomes passing or warning, whichever came last, after Rise successes in a row. Warning counts
//     as a success, since the instance still gets traffic. Rise also applies between passing and warning.
//   - A TTL check becomes critical when no heartbeat came for its TTL. Its next heartbeat sets the health at once.
//   - Damping, off by default, delays only recoveries, never failures.
//
// Invariants:
//
//	I1 Observe reports a change exactly when Health changes
//	I2 a result equal to Health changes only counters
//	I3 the same results at the same times give the same states
//
// All types are plain values without shared state, so they are safe for concurrent use.
package check
