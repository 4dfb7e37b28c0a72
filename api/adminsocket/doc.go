// Package adminsocket implements both ends of the Unix socket in a node's data directory, through
// which `rbac init` and `rbac reset` create an administrator token.
//
// The permissions of the socket are its only authentication: a user who can open it can also read and
// replace the data of the region. The protocol is HTTP with JSON bodies, and is not part of the API.
// The secret of a token is sent to the client and to nowhere else.
//
// A Server is safe for concurrent use.
package adminsocket
