// Package tlsfiles makes TLS settings from certificate files, and makes such files.
//
// It owns how files become a *tls.Config (TLS 1.3, a server that knows its clients by certificates of the configured
// CA, a client that trusts only the configured CA), how a change of the files reaches settings that are in use, and the
// small CA behind `supercluster tls`. It never decides who may do what: that is registry/access, from the names that
// Names finds in a certificate. Private keys never appear in an error.
//
// Invariants:
//
//	I1 certificate, key and CA are replaced together, and only by files that fit together
//	I2 a session is never resumed: the chain of the other side is checked at every handshake
//
// Everything here is safe for concurrent use. Run is called once.
package tlsfiles
