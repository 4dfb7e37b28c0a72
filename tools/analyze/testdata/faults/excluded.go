//go:build ignore

package faults

//go:debug panicnil=1 // want directive
