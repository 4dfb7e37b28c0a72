// Package election derives a node's timeouts from the setting raft.election-timeout.
//
// These timeouts affect only availability, so the nodes of a region can use different values.
// The package has no state.
package election

import "time"

const (
	// Default is the default and the shortest election timeout. It suits a local network.
	Default = 200 * time.Millisecond
	// Max is the longest election timeout.
	Max = 10 * time.Second
)

// An election timeout should be advisedTrips round trips long, and is unreliable below minTrips.
const minTrips, advisedTrips = 5, 10

// Timeout is how long a follower waits for its leader at least. It starts an election within twice that time.
// The zero value means Default.
type Timeout time.Duration

// Of returns the timeout of a region that has an ElectionTimeout method, and otherwise the default.
func Of(region any) Timeout {
	if r, ok := region.(interface{ ElectionTimeout() time.Duration }); ok {
		return Timeout(r.ElectionTimeout())
	}
	return 0
}

// Duration returns the timeout, or Default for the zero value.
func (t Timeout) Duration() time.Duration { return max(time.Duration(t), Default) }

// Extend adapts a limit that suits the default timeout, for a wait that can last n election timeouts.
// Use 0.5 for up to two round trips, 1 for a few more or a pause, and 3 for a change of leader.
func (t Timeout) Extend(limit time.Duration, n float64) time.Duration {
	return limit + time.Duration(n*float64(t.Duration()-Default))
}

// Tolerates reports whether the timeout is long enough for a round trip between two nodes.
func (t Timeout) Tolerates(roundTrip time.Duration) bool { return minTrips*roundTrip <= t.Duration() }

// Advise returns a suitable timeout for a round trip.
func Advise(roundTrip time.Duration) time.Duration {
	return min(max((advisedTrips*roundTrip).Round(500*time.Millisecond), Default), Max)
}
