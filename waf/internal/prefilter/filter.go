package prefilter

import (
	"regexp/syntax"
	"slices"
	"unicode/utf8"
)

// Filter is what every match of an expression contains. The zero value admits all texts.
type Filter struct {
	chars     charSet    // all of them
	classes   []charSet  // a character of each
	sequences []uint32   // hashes; all of them
	choices   [][]Filter // an alternative of each
}

// Admits reports whether a text may contain a match.
func (f *Filter) Admits(s *Summary) bool {
	if f.chars[0]&^s.chars[0]|f.chars[1]&^s.chars[1] != 0 {
		return false
	}
	for _, class := range f.classes {
		if class[0]&s.chars[0]|class[1]&s.chars[1] == 0 {
			return false
		}
	}
	if s.sequences != nil {
		for _, hash := range f.sequences {
			if !s.sequences[hash>>s.shift] {
				return false
			}
		}
	}
	for _, choice := range f.choices {
		if !anyAdmits(choice, s) {
			return false
		}
	}
	return true
}

func anyAdmits(choice []Filter, s *Summary) bool {
	for n := range choice {
		if choice[n].Admits(s) {
			return true
		}
	}
	return false
}

// ForPhrases returns the Filter of a search for any of some phrases.
func ForPhrases(phrases []string) *Filter {
	choice := make([]Filter, len(phrases))
	for n, phrase := range phrases {
		var before run
		for _, c := range []byte(phrase) {
			before = choice[n].requireByte(c, before)
		}
	}
	return &Filter{choices: [][]Filter{choice}}
}

// ForExpression returns the Filter of an RE2 expression. If the pattern is ASCII, it also holds for Latin-1.
func ForExpression(pattern string) *Filter {
	f := &Filter{}
	if re, err := syntax.Parse(pattern, syntax.Perl); err == nil { // RE2 accepts a little more
		f.require(re, run{})
	}
	return f
}

// run is the literal bytes that immediately precede a position in every match.
type run struct {
	window uint32
	length int
}

// require adds what a part of an expression needs, and returns the run at its end.
func (f *Filter) require(re *syntax.Regexp, before run) run {
	switch re.Op {
	case syntax.OpLiteral:
		for _, c := range re.Rune {
			if c < utf8.RuneSelf {
				before = f.requireByte(byte(c), before)
			} else { // its bytes depend on the encoding. If it folds to ASCII, the parser has replaced it
				f.chars.add(nonASCII)
				before = run{}
			}
		}
		return before
	case syntax.OpConcat, syntax.OpCapture:
		for _, part := range re.Sub {
			before = f.require(part, before)
		}
		return before
	case syntax.OpCharClass:
		f.requireClass(re.Rune)
	case syntax.OpPlus, syntax.OpRepeat:
		if re.Op == syntax.OpPlus || re.Min > 0 {
			f.require(re.Sub[0], before)
		}
	case syntax.OpAlternate:
		choice := make([]Filter, len(re.Sub))
		for n, alternative := range re.Sub {
			choice[n].require(alternative, before)
		}
		f.choices = append(f.choices, choice)
	default: // it can be empty, or any character
	}
	return run{}
}

func (f *Filter) requireByte(c byte, before run) run {
	f.chars.add(folded[c])
	after := run{before.window<<8 | uint32(folded[c]), before.length + 1}
	switch {
	case after.length == 2:
		f.sequences = append(f.sequences, (after.window&pair)*spread)
	case after.length > 2:
		f.sequences = append(f.sequences, (after.window&triple)*spread)
	}
	return after
}

func (f *Filter) requireClass(ranges []rune) {
	var class charSet
	for bounds := range slices.Chunk(ranges, 2) {
		for c := min(bounds[0], utf8.RuneSelf); c <= min(bounds[1], utf8.RuneSelf); c++ {
			class.add(folded[c])
		}
	}
	if !slices.Contains(f.classes, class) {
		f.classes = append(f.classes, class)
	}
}
