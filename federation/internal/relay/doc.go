// Package relay carries a forwarded call through other regions while the link to its home is down.
//
// The regions in between are not trusted. The origin and the home run a TLS 1.3 session for each call, with
// the certificates of their link, so a relay can delay or drop a call but cannot read, change or repeat it.
// A call takes two exchanges: the handshake, which has no effect, and then the request with its response.
package relay
