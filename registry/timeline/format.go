package timeline

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"io"
	"slices"

	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/plan"
)

// The types of entries. See docs/internals/formats.md.
const (
	entryRecords = 1
	entryReach   = 2
)

const (
	frameHeader = 8 // length and checksum
	frameMark   = 24
	maxFrame    = 64 << 20
)

// change is a commit or a change of the Reach. Times are Unix nanoseconds, and 0 in a snapshot.
type change struct {
	time   int64
	author string
	events []record.Event
	reach  *reachChange
	at     record.Position // not stored
}

// reachChange has the states of all regions, and the loads that changed.
type reachChange struct {
	Island  bool
	Regions []plan.RegionReach
	Loads   []serviceLoad
}

type serviceLoad struct {
	Service registry.ServiceKey
	Load    *plan.Load // nil if it was removed
}

func diffReach(old, now *plan.Reach) *reachChange {
	c := &reachChange{}
	if now != nil {
		c.Island, c.Regions = now.Island, now.Regions
		for k, load := range now.Loads {
			if old.LoadOf(k) != load {
				c.Loads = append(c.Loads, serviceLoad{k, load})
			}
		}
	}
	if old != nil {
		for k := range old.Loads {
			if now.LoadOf(k) == nil {
				c.Loads = append(c.Loads, serviceLoad{Service: k})
			}
		}
	}
	return c
}

// mark says that a file has all changes up to a time and a position. It is zero within a snapshot.
type mark struct {
	until int64
	at    record.Positions
}

// frameEncoder reuses its memory, so a frame is valid only until the next one is encoded.
type frameEncoder struct{ frame, body []byte }

func (f *frameEncoder) encode(m mark, changes []change) ([]byte, error) {
	const perRecord = 64 // an estimate, apart from the name and the value
	total, largest := 256, 0
	for _, c := range changes {
		size := perRecord + len(c.author)
		for n := range c.events {
			size += perRecord + len(c.events[n].Record.Key.Name) + len(c.events[n].Record.Value)
		}
		total, largest = total+size, max(largest, size)
	}
	f.frame, f.body = slices.Grow(f.frame[:0], total), slices.Grow(f.body[:0], largest)
	b, body := f.frame[:frameHeader], f.body
	for _, n := range []uint64{uint64(m.until), m.at.System, m.at.Data} {
		b = binary.LittleEndian.AppendUint64(b, n)
	}
	for _, c := range changes {
		kind := byte(entryRecords)
		body = appendBytes(body[:0], []byte(c.author))
		for _, e := range c.events {
			e.Record.Deleted = e.Type == record.EventDelete
			body = record.AppendRecord(body, &e.Record)
		}
		if c.reach != nil {
			text, err := json.Marshal(c.reach)
			if err != nil {
				return nil, err
			}
			kind, body = entryReach, text
		}
		b = appendBytes(binary.LittleEndian.AppendUint64(append(b, kind), uint64(c.time)), body)
	}
	binary.LittleEndian.PutUint32(b, uint32(len(b)-frameHeader))
	binary.LittleEndian.PutUint32(b[4:], record.Checksum(b[frameHeader:]))
	return b, nil
}

func appendBytes(dst, b []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(b))), b...)
}

func cutBytes(b []byte) (field, rest []byte, ok bool) {
	size, n := binary.Uvarint(b)
	if n <= 0 || size > uint64(len(b)-n) {
		return nil, nil, false
	}
	return b[n:][:size], b[n:][size:], true
}

// contents is the intact start of a file.
type contents struct {
	mark
	size    int64
	changes []change
}

// filter selects what a reader keeps in memory.
type filter struct {
	record  func(*record.Record) bool
	service registry.ServiceKey // whose load is kept
	// kind, unless it is 0, is that of all records that it keeps. The others are not decoded.
	kind record.Kind
}

// readFrames reads up to the first frame that is incomplete, damaged or unknown, or until ctx ends.
func readFrames(ctx context.Context, r io.Reader, keep filter) (c contents) {
	var header [frameHeader]byte
	var frame bytes.Buffer
	for {
		if _, err := io.ReadFull(r, header[:]); err != nil || ctx.Err() != nil {
			return c
		}
		size := int64(binary.LittleEndian.Uint32(header[:]))
		if size < frameMark || size > maxFrame {
			return c
		}
		frame.Reset()
		_, err := io.CopyN(&frame, r, size)
		b := frame.Bytes()
		if err != nil || record.Checksum(b) != binary.LittleEndian.Uint32(header[4:]) {
			return c
		}
		changes, ok := decodeEntries(c.changes, b[frameMark:], keep)
		if !ok {
			return c
		}
		u64 := binary.LittleEndian.Uint64
		c = contents{mark{int64(u64(b)), record.Positions{System: u64(b[8:]), Data: u64(b[16:])}}, c.size + frameHeader + size, changes}
	}
}

func decodeEntries(all []change, b []byte, keep filter) ([]change, bool) {
	const head = 9 // type and time
	for len(b) > head {
		c := change{time: int64(binary.LittleEndian.Uint64(b[1:]))}
		body, rest, ok := cutBytes(b[head:])
		ok = ok && (b[0] == entryRecords && c.decodeRecords(body, keep) || b[0] == entryReach && c.decodeReach(body, keep))
		if !ok {
			return nil, false
		}
		if len(c.events) > 0 || c.reach != nil {
			all = append(all, c)
		}
		b = rest
	}
	return all, len(b) == 0
}

func (c *change) decodeRecords(b []byte, keep filter) bool {
	author, b, ok := cutBytes(b)
	var r record.Record
	for len(b) > 0 {
		if kind, rest, ok := record.SkipRecord(b); ok && keep.kind != 0 && kind != keep.kind {
			b = rest
			continue
		}
		var err error
		if r, b, err = record.DecodeRecord(b); err != nil {
			return false
		}
		if keep.record(&r) {
			c.events = append(c.events, eventOf(r))
		}
	}
	c.author = string(author)
	return ok
}

func (c *change) decodeReach(b []byte, keep filter) bool {
	var all reachChange
	if json.Unmarshal(b, &all) != nil {
		return false
	}
	c.reach = &reachChange{Island: all.Island, Regions: all.Regions}
	for _, l := range all.Loads {
		if l.Service == keep.service {
			c.reach.Loads = []serviceLoad{l}
		}
	}
	return true
}

// eventOf returns the event that writes a copy of a record.
func eventOf(r record.Record) record.Event {
	if r.Value = bytes.Clone(r.Value); r.Deleted {
		return record.Event{Type: record.EventDelete, Record: r}
	}
	return record.Event{Type: record.EventPut, Record: r}
}
