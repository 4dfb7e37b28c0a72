// Package auth verifies API keys, passwords, tokens and OpenID Connect logins. Envoy calls it as the ext_authz service
// `supercluster auth`, and the built-in proxy calls a Policy directly. It says who sent a request; the proxy applies the rules.
//
// The only state is the consumers, which stay while the servers are away, the public keys of issuers, and a cache of verified tokens.
// Sessions are encrypted cookies. No credential is logged. All exported methods may be called concurrently, except Server.Update
// and Server.UpdateWithin.
package auth
