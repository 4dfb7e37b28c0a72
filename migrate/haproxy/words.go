package haproxy

import (
	"errors"
	"strconv"
	"strings"

	"supercluster/migrate/conversion"
)

// maxLine bounds a line after its variables are expanded, in bytes.
const maxLine = 64 << 10

// splitter cuts one line into words, in the way of HAProxy's parser.
type splitter struct {
	text string
	env  func(name string) (string, bool)

	words []string
	// starts has the offset of each word in text, and end is the offset of the comment.
	starts []int
	end    int
	// unset lists the variables that have neither a value nor a default.
	unset []string
	// unquoted is set if a variable was expanded outside double quotes.
	unquoted bool
	// secrets are the values of the variables whose names suggest a password or a key.
	secrets []string

	word       strings.Builder
	open       bool
	at, length int
}

func (s *splitter) split() error {
	var quote byte
	for s.at < len(s.text) && (quote != 0 || s.text[s.at] != '#') {
		c := s.text[s.at]
		if quote == 0 && (c == ' ' || c == '\t' || c == '\r') {
			s.finishWord()
			s.at++
			continue
		}
		s.startWord()
		var err error
		switch {
		case quote != 0 && c == quote:
			quote = 0
			s.at++
		case quote == 0 && (c == '"' || c == '\''):
			quote = c
			s.at++
		case c == '\\' && quote != '\'':
			err = s.escape(quote == '"')
		case c == '$' && quote != '\'':
			err = s.variable(quote == '"')
		default:
			s.word.WriteByte(c)
			s.at++
		}
		if err != nil {
			return err
		}
		if s.length+s.word.Len() > maxLine {
			return errors.New("the line is longer than the limit of 64 KiB")
		}
	}
	if quote != 0 {
		return errors.New("the quotation mark " + string(quote) + " is not closed")
	}
	s.finishWord()
	s.end = s.at
	return nil
}

func (s *splitter) startWord() {
	if !s.open {
		s.open, s.starts = true, append(s.starts, s.at)
	}
}

func (s *splitter) finishWord() {
	if s.open {
		s.words, s.length = append(s.words, s.word.String()), s.length+s.word.Len()+1
		s.word.Reset()
		s.open = false
	}
}

// escape reads a backslash. One that starts no escape sequence is kept, as regular expressions need.
func (s *splitter) escape(quoted bool) error {
	rest := s.text[s.at+1:]
	s.at += 2
	switch {
	case rest != "" && (strings.IndexByte(` #\'"`, rest[0]) >= 0 || quoted && rest[0] == '$'):
		s.word.WriteByte(rest[0])
	case rest != "" && strings.IndexByte("nrt", rest[0]) >= 0:
		s.word.WriteByte("\n\r\t"[strings.IndexByte("nrt", rest[0])])
	case strings.HasPrefix(rest, "x"):
		n, err := strconv.ParseUint(rest[1:min(3, len(rest))], 16, 8)
		if err != nil || len(rest) < 3 {
			return errors.New(`\x must be followed by two hexadecimal digits`)
		}
		s.word.WriteByte(byte(n))
		s.at += 2
	default:
		s.word.WriteByte('\\')
		s.at--
	}
	return nil
}

// variable reads a dollar sign. Outside quotes HAProxy expands variables only in addresses, but files
// that pass through envsubst have them everywhere.
func (s *splitter) variable(quoted bool) error {
	rest, braced := strings.CutPrefix(s.text[s.at+1:], "{")
	name := rest[:nameLength(rest)]
	size, modifier := 1+len(name), ""
	if braced {
		inside, _, closed := strings.Cut(rest, "}")
		if !closed && quoted {
			return errors.New("a variable has no closing brace")
		}
		if !closed {
			name = ""
		}
		size, modifier = len(inside)+3, inside[len(name):]
	}
	value, set := s.env(name)
	address := len(s.words) > 0 && (s.words[0] == "bind" || strings.HasPrefix(s.words[0], "server"))
	if name == "" || !quoted && !braced && !set && !address {
		s.word.WriteByte('$')
		s.at++
		return nil
	}
	modifier, list := strings.CutPrefix(modifier, "[*]")
	if fallback, ok := strings.CutPrefix(strings.TrimPrefix(modifier, ":"), "-"); ok && !set {
		value, set = fallback, true
	}
	if !set {
		s.unset = append(s.unset, name)
	} else if value != "" && conversion.IsSecretName(name) {
		s.secrets = append(s.secrets, value)
	}
	s.unquoted = s.unquoted || !quoted && !address
	if !list {
		s.word.WriteString(value)
	}
	for i, part := range strings.Fields(value) {
		if list && i > 0 {
			s.finishWord()
			s.startWord()
		}
		if list {
			s.word.WriteString(part)
		}
	}
	s.at += size
	return nil
}

// nameLength returns the length of the variable name at the start of s.
func nameLength(s string) int {
	for i := range len(s) {
		c := s[i]
		if letter := c == '_' || c|0x20 >= 'a' && c|0x20 <= 'z'; !letter && (i > 0 || c != '.') && (i == 0 || c < '0' || c > '9') {
			return i
		}
	}
	return len(s)
}
