// Package ui serves the web UI: the files that Vite builds into dist, which the binary embeds, and
// the settings that the page loads when it starts.
//
// Invariants:
//
//	I1 no response depends on credentials or contains data from the store
//	I2 every response has the content security policy, which allows no other host than the servers
//	   that Config.Servers lists
//	I3 a missing asset is an error, never index.html, so that a browser does not cache a page as a script
//
// A Handler is safe for concurrent use.
package ui
