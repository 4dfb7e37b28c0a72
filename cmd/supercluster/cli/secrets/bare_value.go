package secrets

import (
	"regexp"
	"strings"
	"unicode"
)

// Field names are not encrypted. A value that is given without a name and contains = would have its
// first part stored as one, so arguments that look like such a value are rejected.

var (
	// plainName has no punctuation of passwords or URLs. Its second form is a key of .NET settings.
	plainName = regexp.MustCompile(`^([\pL\pM\pN_./-]+|[A-Z]\w*(:[A-Z0-9]\w*)+)$`)
	// wordsName consists of words, in upper case, lower case or camel case.
	wordsName = regexp.MustCompile(`^(([A-Z0-9]{0,20}|[a-z0-9]{0,20}|[A-Za-z][a-z]+([A-Z][a-z]{2,}|I[Dd]|UR[IL])*[0-9]?)([_.-]|$))+$`)
	// padded is Base64 or Base32 with padding.
	padded = regexp.MustCompile(`^[A-Za-z0-9+/_-]{6,}=+$`)
	// scatteredDigits finds three separate numbers among letters, as in a generated token.
	scatteredDigits = regexp.MustCompile(`([0-9]+[A-Za-z]+){2}[0-9]`)
	// scatteredCapitals finds capitals after two runs of other characters that are too short for words.
	scatteredCapitals = regexp.MustCompile(`([A-Z]+([a-z]|[a-z]?[0-9]+[a-z]?)){2}[A-Z]`)
)

// isEncoded reports whether the = of a NAME=VALUE pair is probably the padding of an encoded value.
// The value may have a prefix, such as "base64:" or "whsec_".
func isEncoded(name, value string) bool {
	switch {
	case strings.Trim(value, "=") != "":
		return false
	case value != "":
		return len(name) >= 11 || padded.MatchString(name+"=") && (len(name)+1+len(value))%4 == 0
	}
	return len(name) >= 11 && !wordsName.MatchString(name)
}

// looksLikeValue reports whether an argument is probably a value without a field name. The check is
// stricter if it is the only field, which is the form `put NAME VALUE`.
func (f field) looksLikeValue(only bool) bool {
	switch {
	case f.origin == fromFile || f.origin == fromInput:
		return false
	case strings.Contains(f.name, "://"), f.origin == fromArgument && isEncoded(f.name, f.text):
		return true
	}
	return only && (!plainName.MatchString(f.name) || len(f.name) >= 12 && scatteredDigits.MatchString(f.name))
}

// hasRandomName reports whether the name of a field may be the start of a generated password. That is
// too uncertain to reject the argument.
func (f field) hasRandomName() bool {
	return (f.origin == fromArgument || f.origin == fromPrompt) && scatteredCapitals.MatchString(f.name) && !wordsName.MatchString(f.name)
}

// hasInvisible reports whether a name has a character such as a zero-width or no-break space, with
// which it would look like another name.
func hasInvisible(name string) bool {
	return strings.ContainsFunc(name, func(r rune) bool {
		return r != ' ' && unicode.IsSpace(r) || strings.ContainsRune("\ufeff\u200b\u200e\u200f\u2060\u00ad", r)
	})
}
