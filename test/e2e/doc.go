// Package e2e is the end-to-end suite of `make test`. It runs the commands of the README and the
// tutorials as they are written, and each kind of client against a region of three nodes. It has only tests.
package e2e
