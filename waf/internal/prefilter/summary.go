// Package prefilter rules out searches that cannot succeed. A text is read once for its Summary, which the
// Filter of each expression then compares with what a match requires.
//
// A Filter never rejects a text that matches, but it may admit one that does not. It ignores letter case.
// Filters and summaries are immutable.
package prefilter

import (
	"math/bits"
	"strings"
	"unicode/utf8"
)

const (
	// LongText is the length from which a Summary has sequences, and is worth keeping.
	LongText = 128
	// maxTableBits is the logarithm of the size of the largest table of sequences.
	maxTableBits = 15
	// nonASCII stands for all other bytes. No byte is folded to an upper-case letter otherwise.
	nonASCII = 'A'
)

var folded = func() (table [256]byte) {
	for c := range table {
		switch table[c] = byte(c); {
		case c >= utf8.RuneSelf:
			table[c] = nonASCII
		case 'A' <= c && c <= 'Z':
			table[c] += 'a' - 'A'
		}
	}
	return table
}()

// charSet is a set of folded bytes.
type charSet [2]uint64

func (s *charSet) add(c byte) { s[c>>6&1] |= 1 << (c & 63) }

// The masks of the last two and three bytes of a window.
const (
	pair   = 1<<16 - 1
	triple = 1<<24 - 1
)

// spread is the factor of a multiplicative hash, of which tables use the high bits.
const spread = 0x9e3779b1

// Summary is the characters of a text and, for a long one, its sequences of two and three bytes.
type Summary struct {
	chars     charSet
	sequences []bool // by their hashes; nil if unknown
	shift     uint8
}

// Summarize reads a text.
func Summarize(text string) (s Summary) {
	if len(text) >= LongText {
		s = summarizeLong(text)
	} else {
		for n := range len(text) {
			s.chars.add(folded[text[n]])
		}
	}
	// Case-insensitive expressions take the Kelvin sign for k, and the long s for s.
	if s.chars[1]&(1<<(nonASCII-64)) != 0 && (strings.Contains(text, "\u212a") || strings.Contains(text, "\u017f")) {
		s.sequences = nil
		s.chars.add('k')
		s.chars.add('s')
	}
	return s
}

func summarizeLong(text string) (s Summary) {
	size := min(bits.Len(uint(len(text)))+3, maxTableBits)
	table, shift := make([]bool, 1<<size), uint8(32-size)&31
	var seen [256]bool
	var window uint32
	for n := range len(text) {
		c := folded[text[n]]
		window = window<<8 | uint32(c)
		seen[c], table[(window&pair)*spread>>shift], table[(window&triple)*spread>>shift] = true, true, true
	}
	for c, found := range seen[:utf8.RuneSelf] {
		if found {
			s.chars.add(byte(c))
		}
	}
	s.sequences, s.shift = table, shift
	return s
}

// Size returns the bytes that the Summary retains.
func (s *Summary) Size() int { return len(s.sequences) }
