// Package registry defines what records mean: tenants, namespaces, services, instances, checks,
// routes, policies and config entries. It owns the table of kinds, the transactions that write each
// kind, and the View: an immutable, indexed snapshot of everything except config values, built from
// the stream of commits.
//
// kinds.go has the table. A kind_*.go file has the validation and the writes of a kind, and the
// view_*.go files build and query the View. Validation that needs no view is in the subpackages
// valid (names and fields), format (config values) and policy (routes and traffic policies).
//
// A service holds its instances from all regions. An instance is identified by the alias of its
// region and its id, and keeps the revision of its own region however long that region is
// unreachable. Responses refer to a region by the name in its record.
//
// The package does no I/O and reads no clock. It does not decide who may do something (package
// access) or which endpoints a client receives (package plan).
//
// Invariants:
//
//	I1 a View built from events equals the View built from the records that those events produced
//	I2 a View, and everything it points to, never changes once it is returned
//	I3 a record that cannot be decoded is excluded from the View and counted; it never stops a commit
//	I4 every error about a request names the field as the API spells it
//	I5 a check's status is written only while the check exists, so a late status cannot restore it
//	I6 config values with the same canonical form have the same digest; see format.Digest
//	I7 records that another region owns are read-only: operations write only this region's records
//
// Any number of goroutines may read a View and call Next on it. Everything else is a pure function.
package registry
