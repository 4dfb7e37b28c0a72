// Package merging combines the traffic policies of several levels: which fields override, which add up, and which of two
// firewalls is stricter. It does not select the policies; xds/ir does.
//
// All functions are safe for concurrent use.
package merging
