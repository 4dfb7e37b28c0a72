// Package federation contains the commands that connect regions and assign homes: region,
// federation, placement, `tenant link` and `namespace federate`.
//
// It only calls servers of the local region. Commands print and connect only through their
// cli.App, and run on the goroutine that owns it.
package federation
