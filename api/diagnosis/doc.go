// Package diagnosis holds the region checks of `supercluster doctor` and of GET /api/v1/doctor.
//
// Region judges a Survey and does no I/O. The CLI collects its survey at the advertised addresses
// of the members, and a server collects one over the node channel with a Surveyor. A check that
// could not be made is reported as skipped, never as passed. A Surveyor is safe for concurrent use,
// and the surveys that it returns are read-only.
package diagnosis
