package diagnosis

import (
	"fmt"
	"strings"
	"time"

	"supercluster/internal/base/election"
)

const (
	electionTimeout = "supercluster_region_election_timeout_seconds"
	roundTrip       = "supercluster_region_round_trip_seconds"
	recentElections = "supercluster_region_recent_elections"
)

// frequentElections is the number of recent elections that a failed server or two do not explain.
const frequentElections = 3

// elections compares raft.election-timeout with the round trips, the recent elections and the values of the other nodes.
func (s *Survey) elections(c *Check) {
	var values []string
	var longest, slowest time.Duration
	var elections float64
	shortest, reported := election.Max, false
	for _, n := range s.Nodes {
		if n.Metrics == "" {
			continue // other checks report the node
		}
		timeout, ok := n.duration(electionTimeout)
		timeout, reported = max(timeout, election.Default), reported || ok
		trip, _ := n.duration(roundTrip)
		shortest, longest, slowest = min(shortest, timeout), max(longest, timeout), max(slowest, trip)
		elections = max(elections, n.total(recentElections))
		values = append(values, fmt.Sprintf("%s %v", n.Name(), timeout))
	}
	if !reported || len(s.Nodes) == 1 && longest == election.Default {
		return
	}
	advised := max(election.Advise(slowest), longest)
	if !election.Timeout(shortest).Tolerates(slowest) {
		c.Add(Warning, setTimeout(advised), "raft.election-timeout is %v, which is too short for round trips of up to %v", shortest, slowest)
	}
	if elections >= frequentElections {
		advice := "look for crashes, pauses, slow disks and packet loss"
		if shortest < election.Max {
			advice += "; to tolerate them, " + setTimeout(min(max(advised, 2*shortest, time.Second), election.Max))
		}
		c.Add(Warning, advice, "%.0f elections in the last 10 minutes, with a raft.election-timeout of %v", elections, shortest)
	}
	if shortest != longest {
		c.Add(Warning, "use the same value on every server, and restart them one at a time",
			"raft.election-timeout differs between the nodes: %s", strings.Join(values, ", "))
	}
	c.Pass("raft.election-timeout is %v; round trips take up to %v; elections in the last 10 minutes: %.0f", shortest, slowest, elections)
}

func setTimeout(to time.Duration) string {
	return fmt.Sprintf("set raft.election-timeout to %v on every server, and restart them one at a time", to)
}

// duration reads a gauge in seconds.
func (n Node) duration(name string) (time.Duration, bool) {
	seconds, ok := n.gauge(name)
	return time.Duration(seconds * float64(time.Second)).Round(100 * time.Microsecond), ok
}
