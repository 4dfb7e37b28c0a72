// Package format parses the values of config entries, which are JSON, YAML, TOML or plain text. It
// computes their digests, converts them to JSON and validates them against JSON Schemas.
//
// Values come from clients, so nesting, alias expansion and the work of schema validation are all
// bounded. Clients store digests, so the canonical form that [Digest] documents never changes.
//
// The package does no I/O, not even for a $ref in a schema, and keeps no state, so its functions
// are safe for concurrent use.
package format
