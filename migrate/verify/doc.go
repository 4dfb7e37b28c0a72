// Package verify sends the same requests to two proxies and compares their responses. The requests
// come from an access log or are derived from an imported configuration.
//
// It connects only to the two addresses that it is given: a host name from a log, a configuration or a
// redirect is never resolved. Reports contain no query values, cookie values or bodies unless asked to.
// Its types are not safe for concurrent use.
package verify
