package backup

import (
	"encoding/binary"
	"errors"
	"io"

	"supercluster/region/record"
)

// ChangesSuffix ends the names of files of changes. Such a file is the container of a backup with Header.After set. In place of the snapshot stream it
// has log entries, each as: index u64, system revision u64, data revision u64, cuts u16, length u32, the cuts as u16, the entry.
const ChangesSuffix = ".scchanges"

const (
	changeHeadSize = 8 + 8 + 8 + 2 + 4
	maxEntry       = 8 << 20
)

// WriteChanges writes a file of changes. The header describes the state after the last entry.
func WriteChanges(w io.Writer, h *Header, entries []record.Applied) error {
	out, err := NewWriter(w, h)
	if err != nil {
		return err
	}
	le := binary.LittleEndian
	var b []byte
	for i := range entries {
		e := &entries[i]
		b = le.AppendUint64(le.AppendUint64(le.AppendUint64(b[:0], e.Index), e.After.System), e.After.Data)
		b = le.AppendUint32(le.AppendUint16(b, uint16(len(e.Cuts))), uint32(len(e.Entry)))
		for _, cut := range e.Cuts {
			b = le.AppendUint16(b, cut)
		}
		b = append(b, e.Entry...)
		if _, err := out.Write(b); err != nil {
			return err
		}
	}
	_, err = out.Close(uint64(len(entries)), [32]byte{})
	return err
}

// Changes calls fn with each entry of a file of changes, and succeeds if the file is whole. fn may keep the entry.
func (b *Reader) Changes(fn func(*record.Applied) error) error {
	if b.Header.After == 0 {
		return damaged("this is a full backup, not an incremental backup")
	}
	last := b.Header.After
	for n := uint64(0); ; n++ {
		e, err := b.change()
		switch {
		case errors.Is(err, io.EOF) && n == b.Trailer.Rows && last == b.Header.AppliedIndex:
			return nil
		case errors.Is(err, io.EOF):
			return damaged("the incremental backup ends at entry %d, expected %d", last, b.Header.AppliedIndex)
		case err != nil:
			return err
		case e.Index <= last:
			return damaged("the incremental backup has entry %d after entry %d", e.Index, last)
		}
		last = e.Index
		if err := fn(e); err != nil {
			return err
		}
	}
}

// change reads one entry; io.EOF is the end of a whole file.
func (b *Reader) change() (*record.Applied, error) {
	le := binary.LittleEndian
	var head [changeHeadSize]byte
	if _, err := b.Read(head[:1]); err != nil {
		return nil, err
	}
	if err := fill(b, head[1:], "changes"); err != nil {
		return nil, err
	}
	cuts, size := int(le.Uint16(head[24:])), le.Uint32(head[26:])
	if size > maxEntry {
		return nil, damaged("a change has an invalid length of %d bytes", size)
	}
	rest := make([]byte, 2*cuts+int(size))
	if err := fill(b, rest, "changes"); err != nil {
		return nil, err
	}
	e := &record.Applied{Index: le.Uint64(head[:]), After: record.Positions{System: le.Uint64(head[8:]), Data: le.Uint64(head[16:])}, Entry: rest[2*cuts:]}
	for i := range cuts {
		e.Cuts = append(e.Cuts, le.Uint16(rest[2*i:]))
	}
	return e, nil
}
