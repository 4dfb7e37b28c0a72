// Package redirection compares two transparent sidecars with two that the application calls explicitly. Each sidecar has
// its own network namespace, so the baseline pays for neither nftables nor connection tracking. It also measures the
// memory of the sidecars in many pods. It requires root.
//
// Runs share no state, but concurrent runs distort each other's results.
package redirection
