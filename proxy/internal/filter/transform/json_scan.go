package transform

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
)

const maxDepth = 500

// scanner reads JSON in place. Its messages are those of xds/httpfilters/transform.lua. After an error it is
// at the end of the text, which ends all loops.
type scanner struct {
	text      []byte
	at, depth int
	err       error
}

func (s *scanner) stop(err error) {
	if s.at = len(s.text); s.err == nil {
		s.err = err
	}
}

func (s *scanner) fail(problem string, at int) {
	if s.err == nil {
		s.stop(fmt.Errorf("the body is no JSON: %s at byte %d", problem, at+1))
	}
}

// peek returns the next byte, or 0 at the end.
func (s *scanner) peek() byte {
	if s.at < len(s.text) {
		return s.text[s.at]
	}
	return 0
}

func (s *scanner) accept(c byte) bool {
	found := s.peek() == c
	if found {
		s.at++
	}
	return found
}

func (s *scanner) space() {
	for c := s.peek(); c == ' ' || c == '\n' || c == '\r' || c == '\t'; c = s.peek() {
		s.at++
	}
}

// finish checks that nothing follows the outermost value.
func (s *scanner) finish() {
	if s.space(); s.at < len(s.text) {
		s.fail("something follows", s.at)
	}
}

// enter passes an opening bracket, and reports whether an element follows. Otherwise it also passes closing.
func (s *scanner) enter(closing byte) bool {
	start := s.at
	s.at++
	if s.space(); s.accept(closing) {
		return false
	}
	if s.depth++; s.depth > maxDepth {
		s.fail("it is too deep", start)
	}
	return s.err == nil
}

// more passes a comma or closing, and reports whether another element follows.
func (s *scanner) more(closing byte) bool {
	if s.space(); s.accept(',') {
		s.space()
		return true
	}
	if s.depth--; !s.accept(closing) {
		s.fail("a comma is missing", s.at)
	}
	return false
}

// key returns the name of a member with its quotes, and advances to the value.
func (s *scanner) key() []byte {
	start := s.at
	if s.peek() != '"' {
		s.fail("a name is missing", start)
		return nil
	}
	s.skipString()
	quoted := s.text[start:s.at]
	if s.space(); !s.accept(':') {
		s.fail("a colon is missing", s.at)
		return nil
	}
	s.space()
	return quoted
}

// skip passes a value.
func (s *scanner) skip() {
	switch start := s.at; s.peek() {
	case '"':
		s.skipString()
	case '[':
		for more := s.enter(']'); more; more = s.more(']') {
			s.skip()
		}
	case '{':
		for more := s.enter('}'); more; more = s.more('}') {
			s.key()
			s.skip()
		}
	default:
		if !s.word("true") && !s.word("false") && !s.word("null") && !s.number() {
			s.fail("there is no value", start)
		}
	}
}

func (s *scanner) skipString() {
	for at := s.at + 1; at < len(s.text) && s.text[at] >= ' '; at++ {
		switch s.text[at] {
		case '"':
			s.at = at + 1
			return
		case '\\':
			if !startsEscape(s.text[at+1:]) {
				s.fail("an escape is unknown", at)
				return
			}
			at++
		}
	}
	s.fail("a string does not end", s.at)
}

// startsEscape reports whether a text can follow a backslash.
func startsEscape(text []byte) bool {
	if n := len("u0000"); len(text) >= n && text[0] == 'u' {
		_, err := strconv.ParseUint(string(text[1:n]), 16, 16)
		return err == nil
	}
	return len(text) > 0 && strings.IndexByte(`"\/bfnrt`, text[0]) >= 0
}

func (s *scanner) word(word string) bool {
	found := s.peek() == word[0] && bytes.HasPrefix(s.text[s.at:], []byte(word))
	if found {
		s.at += len(word)
	}
	return found
}

func (s *scanner) number() bool {
	s.accept('-')
	first := s.peek()
	if n := s.digits(); n == 0 || n > 1 && first == '0' || s.accept('.') && s.digits() == 0 {
		return false
	}
	if !s.accept('e') && !s.accept('E') {
		return true
	}
	if !s.accept('+') {
		s.accept('-')
	}
	return s.digits() > 0
}

func (s *scanner) digits() int {
	start := s.at
	for c := s.peek(); c >= '0' && c <= '9'; c = s.peek() {
		s.at++
	}
	return s.at - start
}
