// Package listener implements the listeners of the built-in proxy below HTTP: sockets and their takeover,
// the PROXY protocol, client filters, TLS, QUIC, and the forwarding of connections and datagrams.
//
// Invariants:
//
//   - A socket belongs to its address, not to a listener's name, so renaming or swapping listeners keeps it open.
//   - A change closes only the connections that the new settings would not admit.
//   - A socket that was taken from another process is not served until Sockets.Ready.
//
// The exported types are safe for concurrent use.
package listener
