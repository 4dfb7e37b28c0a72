// Package peering knows which regions this one exchanges records with, and lets others join.
//
// The Registry has the document of each region: its name, addresses, feed key and CA. It is read from the store whenever that changes, and
// answers from memory. It also knows which region is the home of which names. The Admission makes invitations and accepts those of others: the
// first contact of two regions, when neither trusts the other yet.
//
// Invariants:
//
//	I1 the servers of exactly the peers are trusted: a region that is removed loses that before its connections are closed
//	I2 an invitation is used once, by one region, and only its hash is stored
//	I3 a region joins with a feed key that it has and by a certificate of its own CA: both documents are signed
//	I4 rules of this region go by the name that a peer had when it joined; a name that several regions have stands for none
//	I5 only an operator of this region replaces the feed key of a peer; no imported document does
//
// All methods may be called concurrently; Run once.
package peering
