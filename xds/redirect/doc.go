// Package redirect describes which TCP connections of a host go to its transparent sidecar, and parses the exclusions.
// Package netfilter installs the rules. All functions are pure and safe for concurrent use.
package redirect
