//go:build !unix

package connections

func openFiles() uint64 { return 0 }
