// Package history records what clients asked and were answered.
//
// A Log keeps everything a run saw, in memory or in a file with one JSON line each: operations of clients in several regions,
// messages of watches, digests, faults and marks. Read and Operations give them back, and package chaos/check judges them.
//
// A write whose outcome is not known stays open: it may have happened at any time after it was sent, or never.
// A Log is safe for concurrent use.
package history
