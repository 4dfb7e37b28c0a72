// Package doctor judges a region and the machine of a node, and writes support bundles.
//
// Region judges answers that the caller collected and does no I/O. Machine measures this machine; it leaves no file behind and never opens
// the store. A check that could not be made is reported as skipped, never as passed. The functions keep no state and may run concurrently.
package doctor
