// Package lrs serves Envoy's load reporting service, and adds up the requests per second that the clients of
// this node send to each service with a capacity.
//
// A stream is idle unless a policy of its tenant sets a capacity, or a drain needs the outcomes of calls.
//
// A Server is safe for concurrent use.
package lrs
