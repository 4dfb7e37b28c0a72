// Package subscribe implements SubscriptionService, which keeps the caches of client libraries
// current. The protocol is specified in docs/reference/subscriptions.md.
//
// A subscription runs in the goroutine of its call. It sends the state of its targets at one
// revision, replays the history that resumed targets lack, and then receives commits from the feed.
// The feed is the node's only follower of the store for all subscriptions, and wakes only those that
// select a changed record. A subscription that falls behind leaves the feed, and replays history
// until it can join again. Service targets share their failover plans in the same way.
//
// Values are converted once for all subscriptions, and equal messages are encoded once.
package subscribe
