// Package transfer copies the regional data of a namespace to another store: its keys, secrets and certificates, and the state of
// the Vault, Consul and etcd APIs.
//
// The stores have different numeric IDs and keys, so a record travels as an Item, which has neither. It keeps its version and its
// create revision. A copy compares both sides and writes only the differences, so it can be repeated, and a second pass is short.
// A merge adds the same items to a namespace that is in use in another region, or to that of a group; see Offer.Send and
// Space.Accept.
//
// Invariants:
//
//	I1 a secret is in plain text only in memory; no error contains one
//	I2 a write fails unless the namespace has the hold that the caller expects
//	I3 the versions of a secret arrive before its metadata
//	I4 the receiver lists what a retiring region adds before it stores that, and a withdrawal deletes nothing else
//	I5 the last copy and each call of a merge succeed only after the destination has read the records as a client would
//
// A Store is safe for concurrent use, and a Space is not.
package transfer
