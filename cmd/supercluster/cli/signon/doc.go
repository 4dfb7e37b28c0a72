// Package signon implements the commands for single sign-on: `login`, `logout` and `issuer`.
//
// The CLI obtains an ID token from the provider itself and sends it to the region, which verifies
// it. No JWT is printed or stored. A command must not be used concurrently.
package signon
