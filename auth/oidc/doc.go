// Package oidc verifies JWTs. It implements OpenID Connect discovery and caches the public keys of
// issuers, both for end users at the edge (package auth) and for callers of the API.
//
// Keys come only from the configured source, never from a token or a URL in a token. Only
// public-key algorithms are accepted. Requests use https, except those that a proxy sends to its own
// clusters and those that Config.PlainKeySets allows, and do not follow redirects. No error contains a token.
//
// Everything here is safe for concurrent use.
package oidc
