package syntax

import "regexp"

var leadingZeros = regexp.MustCompile(`^(\+?)0[0_]*([0-9][0-9_]*)$`)

// Decimal strips leading zeros from a number, which Go and YAML 1.1 would read as octal.
func Decimal(text string) string { return leadingZeros.ReplaceAllString(text, "$1$2") }

// Bool reads a boolean in the spellings of YAML 1.2.
func Bool(text string) (value, ok bool) {
	switch text {
	case "true", "True", "TRUE":
		return true, true
	case "false", "False", "FALSE":
		return false, true
	}
	return false, false
}
