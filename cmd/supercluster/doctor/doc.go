// Package doctor judges the machine of a node, and writes support bundles. The checks of a region
// are in package diagnosis.
//
// Machine measures this machine; it leaves no file behind and never opens the store. A check that
// could not be made is reported as skipped, never as passed. The functions keep no state and may
// run concurrently.
package doctor
