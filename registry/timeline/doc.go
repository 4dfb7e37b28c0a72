// Package timeline records the inputs of plan.For in files, and replays them to show the past of a service.
//
// A segment file starts with a snapshot of the catalog, followed by its changes. Recording only copies
// stored records. Decoding and planning happen in queries, for one service at a time. Each frame of a file
// states the time up to which the file is complete, so a damaged or missing part becomes a gap and never a
// wrong result.
//
// A Recorder is safe for concurrent use. It does not authorize queries.
package timeline
