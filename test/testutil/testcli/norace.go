//go:build !race

package testcli

// Race reports whether the test runs under the race detector.
const Race = false
