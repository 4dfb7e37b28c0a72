// Package intention serves Consul's intentions and its `service-intentions` config entries from native
// intentions and mesh policies.
//
// The native intentions with one source and one destination are one Consul intention. The default action
// of the namespace's mesh policy is the intention `* => *`.
//
// Invariants:
//
//	I1 a translation allows no call that Consul denies; what has no translation is rejected
//	I2 actions and permissions are read from the fields that sidecars enforce
//	I3 a write is one transaction in the home region; one that is forwarded can take several, and no
//	   state between them allows more than the old or the new one
//
// All functions are safe for concurrent use.
package intention
