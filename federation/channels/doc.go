// Package channels makes, changes and shows the channels of a region, and keeps their logs short.
//
// A channel is an ordered stream of records of one class. Operators say what it carries and who may have it, and what is shown here of
// the channels of others. The leader makes the first ones, goes through the records when what is carried or shown has changed (a backfill),
// trims logs, and writes the records of channels of summaries.
//
// All methods may be called concurrently; MakeFirst, FollowTenants, Backfill, Trim and Update by the leader alone.
package channels
