// Package must ends a test when a step that it depends on returns an error. It has no state.
package must

import "testing"

// NoError fails the test if err is not nil. Call it on the goroutine of the test.
func NoError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Value returns v, or panics if err is not nil.
func Value[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
