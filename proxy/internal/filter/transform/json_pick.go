package transform

// picker builds an object from some fields of a value.
type picker struct {
	scanner
	names [][]byte
	// found has an element for each name, and size counts the bytes that have been copied to them.
	found []picked
	size  int
	out   []byte
}

// picked is a value, or the comma-separated values of a path that crosses an array.
type picked struct {
	text []byte
	list bool
}

// pickFields returns an object, or for an array one object for each element.
func pickFields(text []byte, root *field, names [][]byte) ([]byte, error) {
	p := picker{scanner: scanner{text: text}, names: names, found: make([]picked, len(names))}
	if p.space(); p.peek() == '[' {
		p.out = append(p.out, '[')
		for more := p.enter(']'); more; more = p.more(']') {
			p.separate('[')
			p.object(root)
		}
		p.out = append(p.out, ']')
	} else {
		p.object(root)
	}
	p.finish()
	return p.out, p.err
}

// separate writes a comma unless the result ends with opening.
func (p *picker) separate(opening byte) {
	if p.out[len(p.out)-1] != opening {
		p.out = append(p.out, ',')
	}
}

// object writes the object for the next value.
func (p *picker) object(root *field) {
	if p.collect(root); p.err != nil {
		return
	}
	p.out = append(p.out, '{')
	for n, value := range p.found {
		if !value.list && len(value.text) == 0 {
			continue
		}
		p.separate('{')
		if p.out = append(append(p.out, p.names[n]...), ':'); value.list {
			p.out = append(append(append(p.out, '['), value.text...), ']')
		} else {
			p.out = append(p.out, value.text...)
		}
		p.found[n] = picked{text: value.text[:0]}
	}
	if p.out = append(p.out, '}'); len(p.out) > maxResult {
		p.stop(errTooLarge)
	}
}

// collect finds the picked fields within the next value.
func (p *picker) collect(f *field) {
	switch {
	case f.fields != nil && p.peek() == '{':
		for more := p.enter('}'); more; more = p.more('}') {
			inner := f.member(p.key())
			start := p.at
			p.collect(inner)
			for _, n := range inner.picks {
				p.keep(&p.found[n], p.text[start:p.at])
			}
		}
	case f.fields != nil && p.peek() == '[':
		for _, n := range f.below {
			if !p.found[n].list {
				p.found[n] = picked{text: p.found[n].text[:0], list: true}
			}
		}
		for more := p.enter(']'); more; more = p.more(']') {
			p.collect(f)
		}
	default:
		p.skip()
	}
}

func (p *picker) keep(to *picked, value []byte) {
	switch p.size += len(value); {
	case p.size > maxResult:
		p.stop(errTooLarge)
	case to.list && len(to.text) > 0:
		to.text = append(append(to.text, ','), value...)
	default:
		to.text = append(to.text[:0], value...)
	}
}
