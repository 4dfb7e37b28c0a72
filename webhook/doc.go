// Package webhook delivers the changes that records of kind webhook select, as CloudEvents that are
// signed as Standard Webhooks specifies.
//
// Only the leader delivers. Each webhook follows the region's commits with a cursor of its own, so
// the history is its queue, and a slow receiver delays neither writes nor other webhooks.
//
// Invariants:
//
//	I1 an event is sent only after the receiver has accepted all earlier ones
//	I2 a position, stored or not, never passes a selected change that the receiver has not accepted,
//	   unless the receiver has accepted a gap event that covers it
//	I3 positions are stored in the system shard, which no webhook can select, at most once a second
//	I4 no secret, URL or response body reaches a log, an error or a metric
//
// All methods of Runner are safe for concurrent use.
package webhook
