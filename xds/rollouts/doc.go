// Package rollouts runs the staged rollouts of a region. The node that leads asks all nodes about their proxies once a second, has
// package registry/canary decide, and writes the result.
//
// It owns the observations of the current steps, which are in memory only, and the metric of rollouts. It never talks to a proxy:
// package xds gives each what the records say.
//
// Invariants:
//
//	I1 a rollout causes one write for each step and one for its end, however many proxies report
//	I2 a write holds only if the rollout is unchanged since it was judged, so users and a former leader never overwrite each other
//	I3 while no rollout runs, no node is asked
//	I4 a copy of a group's rollout is judged only while it equals the original, and the decision is written to the group
//
// A Runner is safe for concurrent use.
package rollouts
