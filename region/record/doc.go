// Package record defines the types of the store (Key, Record, Txn, Event, Commit, Position) and their encodings.
//
// It defines every byte that the store writes to disk or to the log: keys, version rows, transaction rows, bookkeeping
// rows, log entries, result vectors and the snapshot stream (docs/internals/storage-formats.md;
// golden files in testdata). It does no I/O and does not interpret values. Package state defines
// what entries and rows do.
//
// Invariants:
//
//	I1 the encoding of keys keeps the byte order of any names, NUL included, and no key is the beginning of another
//	I2 decoders accept any bytes: they return a value or an error, never panic, and never allocate more than the input justifies
//	I3 what was encoded once can always be decoded: formats are never changed, only added
//	I4 a decoding error is Corrupt or Unsupported and tells users what to do; a replica that cannot decode a log entry must stop
//
// All values are plain data. Goroutines may share them while nobody changes them. Values that come from the store are
// immutable.
package record
