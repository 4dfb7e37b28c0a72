// Package live keeps the registry's view up to date: it loads the view from the store, follows the events, and publishes each
// new view through an atomic pointer.
//
// It never writes and never blocks the store. Commits that arrive while a view is built are applied as one step, and a view
// never contains a part of a commit. The exception is a snapshot or remap of another region's records: its routes and policies
// enter the view together, after the last step.
//
// Invariants:
//
//	I1 View is never nil, and its position never goes back while the Runner runs
//	I2 followers get every change; changes are merged while a follower is busy, and a rebuild is reported as All
//	I3 if events are missing from the history, the view is rebuilt from the store
//
// All methods are safe for concurrent use. Run may be called once.
package live
