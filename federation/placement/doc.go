// Package placement says which region is the home of which names, and which tenants of other regions are shown under which of this one.
//
// It writes the links of tenants, counts beforehand the records that a change would hide, and finds out where other regions say something else. Package
// registry makes the operation that changes a placement.
//
// It also lists the records that the state machine retains, and ends their retention.
//
// All methods of Table may be called concurrently.
package placement
