package node

import (
	_ "unsafe" // for go:linkname
)

// Dragonboat keeps the entries that are not applied yet in a slice with room for 512, and replaces it after nearly every
// entry: 44 KiB of garbage on each replica. Its only setting for this is a file in the working directory. A slice that
// is too small grows as usual.

//go:linkname entrySliceSize github.com/lni/dragonboat/v4/internal/raft.entrySliceSize
var entrySliceSize uint64

//go:linkname entrySliceReserve github.com/lni/dragonboat/v4/internal/raft.minEntrySliceSize
var entrySliceReserve uint64

// libraryEntrySliceSize is Dragonboat's own value. It is 0 if a new version has renamed the variable, which a test detects.
var libraryEntrySliceSize uint64

func init() { libraryEntrySliceSize, entrySliceSize, entrySliceReserve = entrySliceSize, 4, 0 }
