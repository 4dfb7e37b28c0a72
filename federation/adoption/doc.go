// Package adoption gives a placement to another home together with its records: by a planned move, by the
// takeover of a lost region, or by the adoption of one placement. It also retires a region.
//
// The state machine passes the records on. This package orders that, announces it to the other regions in the record of the placement, follows the
// announcements of others, and lists what a former home had to set aside. It never merges records, and follows no peer that lacks the right. All
// progress is in the store, so a new leader continues it. Only the leader calls Duty; the other methods may be called concurrently.
package adoption
