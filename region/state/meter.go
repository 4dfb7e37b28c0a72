package state

import (
	"cmp"

	"supercluster/region/record"
)

// Meter is a Reader that counts the rows which a transaction examines, including old versions and tombstones.
// The count depends only on the stored rows, so it is the same on every replica.
//
// A transaction is a series of steps, such as comparisons and operations. The most expensive steps are free, so
// that a few scans of any size succeed, while many scans cannot multiply the cost.
type Meter struct {
	Reader
	// Interrupt, if set, is called regularly during a scan. An error ends the scan.
	Interrupt func() error

	step    int                   // rows of the current step
	largest [record.FreeScans]int // rows of the most expensive steps, in descending order
	charged int                   // rows of all other steps
}

// Add counts other work as rows of the current step.
func (m *Meter) Add(rows int) { m.step += rows }

// EndStep ends a step, and returns the rows of all steps so far that are not free.
func (m *Meter) EndStep() int {
	for i, rows := range m.largest {
		m.largest[i], m.step = max(rows, m.step), min(rows, m.step)
	}
	m.charged, m.step = m.charged+m.step, 0
	return m.charged
}

// First implements Reader.
func (m *Meter) First(from, to []byte) (key, value []byte, found bool, err error) {
	key, value, found, err = m.Reader.First(from, to)
	m.step += 1 + (len(key)+len(value))/record.RowBytes
	return key, value, found, err
}

// Scan implements Reader.
func (m *Meter) Scan(from, to []byte, reverse bool) (Iterator, error) {
	it, err := m.Reader.Scan(from, to, reverse)
	if err != nil {
		return nil, err
	}
	return &meteredRows{Iterator: it, meter: m}, nil
}

// interruptEvery is the number of rows between two calls of Meter.Interrupt.
const interruptEvery = 256

type meteredRows struct {
	Iterator
	meter *Meter
	rows  int
	err   error
}

func (it *meteredRows) Next() bool {
	if it.rows++; it.rows%interruptEvery == 0 && it.meter.Interrupt != nil {
		it.err = it.meter.Interrupt()
	}
	if it.err != nil || !it.Iterator.Next() {
		return false
	}
	it.meter.step += 1 + (len(it.Key())+len(it.Value()))/record.RowBytes
	return true
}

func (it *meteredRows) Close() error { return cmp.Or(it.err, it.Iterator.Close()) }

// endStep ends a comparison or an operation. It rejects an extended transaction, and returns false, if that has
// read or changed too much. Other transactions predate these limits.
func (m *machine) endStep(r *record.Result) bool {
	switch {
	case r.Status != record.StatusOK || !m.plan.extended:
	case m.meter.EndStep() > record.MaxExaminedRows:
		refuse(r, record.StatusTooLarge, "the transaction examines more than %d stored versions of keys, apart from its %d largest ranges; "+
			"use fewer or smaller ranges", record.MaxExaminedRows, record.FreeScans)
	case m.plan.overflows():
		refuse(r, record.StatusTooLarge, "the transaction changes more than %d bytes of keys and values", record.MaxChangedBytes)
	}
	return r.Status == record.StatusOK
}

func (p *plan) overflows() bool { return p.extended && p.bytes > record.MaxChangedBytes }
