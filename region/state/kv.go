package state

// Reader reads ordered rows.
type Reader interface {
	// Get returns one row. The value is valid until the next call on the Reader and must not be changed.
	Get(key []byte) (value []byte, found bool, err error)
	// First returns the first row in [from, to). The newest version of a record is one First, so it must be fast. Key
	// and value are valid until the next call on the Reader and must not be changed.
	First(from, to []byte) (key, value []byte, found bool, err error)
	// Scan reads the rows in [from, to) in key order, or in reverse. If to is nil, there is no upper end.
	Scan(from, to []byte, reverse bool) (Iterator, error)
}

// Iterator iterates over rows. It starts before the first one. Rows written after Scan may or may not be seen.
type Iterator interface {
	Next() bool
	// Key and Value are valid until the next call of Next or Close.
	Key() []byte
	Value() []byte
	// Close returns the first error, including those of Next.
	Close() error
}

// KV is what Apply reads and writes. Reads see earlier writes. The implementation must make all rows of an entry
// durable together or not at all.
type KV interface {
	Reader
	// GetAll calls fn for each key with its index, in order. Keys ascend. It is cheap if few rows lie between the
	// keys. The value is valid until fn returns and must not be changed. fn must not use the KV.
	GetAll(keys [][]byte, fn func(i int, value []byte, found bool) error) error
	// Prefetch announces that First will be called for all versions of the records with these prefixes, which ascend.
	// It does not change any result, but lets an implementation find many records together.
	Prefetch(prefixes [][]byte) error
	// Set and Delete copy their arguments. Deleting a missing row is no error.
	Set(key, value []byte) error
	Delete(key []byte) error
}

// A Pinner gives out consistent snapshots of the rows.
type Pinner interface {
	Pin() (rows Reader, release func(), err error)
}

// Read calls fn with a snapshot that is valid until fn returns.
func Read(p Pinner, fn func(Reader) error) error {
	rows, release, err := p.Pin()
	if err != nil {
		return err
	}
	defer release()
	return fn(rows)
}
