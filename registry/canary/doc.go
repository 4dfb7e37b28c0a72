// Package canary decides what becomes of a rollout: which proxies get the candidate, and whether a step passes, fails or has to wait.
//
// It owns the rules, which docs/traffic/rollouts.md states for users. It reads no clock and writes nothing: package xds/rollouts brings the
// samples and stores the decisions.
//
// Invariants:
//
//	I1 a proxy becomes a canary only when a step begins, and stays one until the rollout ends
//	I2 a step below 100 % leaves at least one of several proxies on the stable version
//	I3 missing data never lets a step pass, unless the plan asks for no requests
//
// Decide is a pure function.
package canary
