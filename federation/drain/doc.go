// Package drain moves traffic away from a region or a zone in steps, and reports the effects.
//
// A region lists its orders in its own document. The leader of each member copies them to a local record, which
// package plan applies, and takes the steps by its own clock. So a drain needs no coordinator, and a rehearsal
// ends even if the region that ordered it is lost.
//
// Invariants:
//
//	I1 an order of another region applies only to the namespaces that are shared with that region
//	I2 in each namespace, the newest order for a place replaces the others
//	I3 a copied order stays until a newer one replaces it, whatever happens to its author
//	I4 a member learns only about the services of shared namespaces
//
// A Controller is safe for concurrent use.
package drain
