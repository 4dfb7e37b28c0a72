// Package stack enlarges the stack of a goroutine before it is needed.
//
// The runtime doubles a stack when it is full, and adjusts every frame on it. A new goroutine that makes deep calls pays for that
// several times. At its beginning there are hardly any frames. The garbage collector shrinks a stack that is no longer used.
package stack

// Reserve makes the stack of the calling goroutine at least 16 KiB.
//
//go:noinline
func Reserve() {
	var frame [10 << 10]byte
	keep(frame[:])
}

//go:noinline
func keep([]byte) {}
