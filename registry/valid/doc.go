// Package valid checks the names and fields that many kinds of records have in common: DNS labels,
// strings, hosts, ports, durations and regular expressions.
//
// A check takes the path of a field as the API spells it, such as "route.hosts[0]", and returns a
// fault.Error of kind Invalid for that field, or nil. Functions whose names start with Is return
// a bool instead.
//
// The package does no I/O and keeps no state, so its functions are safe for concurrent use.
package valid
