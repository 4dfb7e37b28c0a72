// Package wording describes routes for people, and warns about text in routes and policies that has another effect than
// in other proxies.
//
// All functions are safe for concurrent use.
package wording
