// Package policy validates the records that configure proxies: routes, gateway listeners, backend
// TLS and the traffic policies. It also defines the defaults and vocabulary of these records, such
// as limit keys and access log fields.
//
// A Normalize function validates a message and rewrites it in place to the form that is stored: it
// fills in defaults and canonicalizes names. After an error, the message may be partly rewritten.
// A Check function only validates. Errors name the field as the API spells it.
//
// The package looks at one message at a time. Rules that depend on other records, such as the
// number of policies per target, are in package registry. The package does no I/O and keeps no
// state, so concurrent calls on different messages are safe.
package policy
