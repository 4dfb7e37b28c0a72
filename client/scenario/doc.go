// Package scenario tests the Go, Python, Node.js and Rust client libraries together, against one
// region of three server processes. It contains only tests, and imports no server package.
//
// Each library runs in a driver process that uses only its public API. Every scenario sends the
// same commands to all drivers, and compares the values that they report with those that were
// written. test/README.md describes how to run the suite.
package scenario
