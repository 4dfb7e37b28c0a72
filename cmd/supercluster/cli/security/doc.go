// Package security implements the commands for access control: `token`, `whoami` and `rbac`.
//
// The secret of a token is printed once, by the command that creates it, and only on the standard
// output. A command must not be used concurrently.
package security
