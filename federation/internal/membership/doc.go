// Package membership joins regions that share tenants, and introduces the members to each other.
//
// Each region lists its shared tenants and their members in its own document. Its leader sends a
// roster to each member whose document lacks one of them, so no region is needed for an
// introduction other than one that knows both sides.
//
// Invariants:
//
//	I1 only an operator of this region shares a tenant, by inviting or joining
//	I2 a member has the grant, and can introduce others, only while it is a peer and its tenant is linked
//	I3 an introduction never undoes a removal, replaces keys, or changes or restores a link
//	I4 a join is checked in both regions before either changes, and each of its steps can be repeated
//	I5 an introduction adds no peer to which a channel would send a tenant that is not shared with it,
//	   except a group whose members are all peers
//	I6 a placement that is copied after the join hides no record, replaces no placement, federates no
//	   local namespace, and undoes no removal
//
// All methods may be called concurrently; Lead and CopyPlacements once at a time.
package membership
