package transform

import "slices"

// editor drops and renames fields.
type editor struct {
	scanner
	// out is the result for text[:done].
	out  []byte
	done int
}

func editFields(text []byte, root *field) ([]byte, error) {
	e := editor{scanner: scanner{text: text}}
	e.space()
	e.value(root)
	if e.finish(); e.out == nil {
		return text, e.err
	}
	e.replace(len(text), len(text), nil)
	return e.out, e.err
}

// replace substitutes text[from:to]. Calls must be in the order of the text.
func (e *editor) replace(from, to int, with []byte) {
	if e.err != nil {
		return
	}
	if e.out == nil {
		e.out = make([]byte, 0, len(e.text))
	}
	e.out, e.done = append(append(e.out, e.text[e.done:from]...), with...), to
	if len(e.out) > maxResult {
		e.stop(errTooLarge)
	}
}

func (e *editor) value(f *field) {
	switch {
	case f.fields != nil && e.peek() == '{':
		e.object(f)
	case f.fields != nil && e.peek() == '[':
		for more := e.enter(']'); more; more = e.more(']') {
			e.value(f)
		}
	default:
		e.skip()
	}
}

func (e *editor) object(f *field) {
	displaced := displacedMembers(e.scanner, f)
	// A run of dropped members is cut from keptEnd to the comma after it, or beyond if nothing precedes it.
	first := e.at + 1
	keptEnd, separator, dropping := first, 0, false
	for more := e.enter('}'); more; more = e.more('}') {
		start := e.at
		key := e.key()
		if inner := f.member(key); inner.drop || inner.newName == nil && slices.Contains(displaced, inner) {
			e.skip()
			e.space()
			separator, dropping = e.at, true
		} else {
			if dropping && keptEnd == first {
				e.replace(keptEnd, start, nil)
			} else if dropping {
				e.replace(keptEnd, separator, nil)
			}
			if inner.newName != nil {
				e.replace(start, start+len(key), inner.newName)
			}
			e.value(inner)
			keptEnd, dropping = e.at, false
		}
	}
	if dropping {
		e.replace(keptEnd, separator, nil)
	}
}

// displacedMembers reads ahead in an object, and returns the fields whose names renamed members take.
func displacedMembers(s scanner, f *field) (all []*field) {
	for more := f.renames && s.enter('}'); more; more = s.more('}') {
		if other := f.member(s.key()).displaces; other != nil && !slices.Contains(all, other) {
			all = append(all, other)
		}
		s.skip()
	}
	return all
}
