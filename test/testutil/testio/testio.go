// Package testio reads and writes files and opens listeners for tests, and fails the test on an error. It has no state.
// Call its functions on the goroutine of the test.
package testio

import (
	"net"
	"os"
	"testing"
)

// ReadFile returns the content of a file.
func ReadFile(t testing.TB, path string) []byte {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return content
}

// WriteFile replaces the content of a file. A new file is readable only by its owner.
func WriteFile[Content ~string | ~[]byte](t testing.TB, path string, content Content) {
	t.Helper()
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

// Listen listens on a free TCP port of 127.0.0.1. The caller closes the listener.
func Listen(t testing.TB) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return l
}
