// Package auth is `supercluster auth`, the ext_authz service that checks API keys, passwords, tokens of issuers outside the registry, and
// OpenID Connect logins. It says who sent a request; the rules of a policy are the proxy's work.
//
// Each call brings its policy. The only state is the consumers, which stay while the servers are away, and the public keys of issuers;
// sessions are encrypted cookies. No credential is logged. All exported methods may be called concurrently, except Server.Update.
package auth
