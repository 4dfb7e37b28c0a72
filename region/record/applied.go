package record

import "encoding/binary"

// LogPoint identifies an applied entry. The index alone does not, since a restored region begins a new log.
type LogPoint struct {
	Index uint64
	// Checksum is that of the entry, which covers its proposer and its time in nanoseconds.
	Checksum uint32
}

// Applied is a log entry with what it did. Incremental backups consist of these.
type Applied struct {
	Index uint64
	// After are the revisions after the entry.
	After Positions
	// Cuts has, for each data revision that a transaction of the entry made, the number of operations up to and including that transaction.
	// It is empty for an entry of one operation.
	Cuts  []uint16
	Entry []byte
}

// Point identifies the entry, which must be one that decodes.
func (a *Applied) Point() LogPoint {
	return LogPoint{a.Index, binary.LittleEndian.Uint32(a.Entry[len(a.Entry)-checksumSize:])}
}
