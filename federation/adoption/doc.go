// Package adoption gives the names of a lost home to another region together with their records.
//
// The state machine passes the records on. This package orders that, announces it to the other regions in the record of the placement, follows the
// announcements of others, and lists what a former home had to set aside. It never merges records, and follows no peer that lacks the right. All
// progress is in the store, so a new leader continues it. Only the leader calls Duty; the other methods may be called concurrently.
package adoption
