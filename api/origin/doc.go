// Package origin keeps the web pages of other origins away from an HTTP listener.
//
// A browser sends the requests of such a page with the page's Origin, or, after DNS rebinding, with
// the page's Host. The only other origins that are allowed are the members of the region, so that
// the web UI can fail over, and those that the configuration lists for the evaluation of flags.
//
// Invariants:
//
//	I1 a page on another port or with another scheme is foreign, also on loopback
//	I2 only these origins receive CORS headers, and never Access-Control-Allow-Credentials
//	I3 a request without the headers that browsers add is judged only by its Host
//
// A Guard is safe for concurrent use.
package origin
