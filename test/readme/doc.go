// Package readme runs the quick starts of README.md and docs/guides/tls.md as they are written, and `make run` from a clean clone, so that
// what a newcomer types first is never wrong. It has only tests.
package readme
