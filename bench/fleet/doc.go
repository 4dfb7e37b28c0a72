// Package fleet measures a region of three server processes that serves a large mesh, with access control and mutual
// TLS. Most sidecars are simulated by package sidecar; a few are real Envoys that carry requests throughout.
//
// Run fails if a sidecar ends up with the wrong configuration, or if nothing progresses for minutes. It never fails
// because something is slow. Runs are independent of each other.
package fleet
