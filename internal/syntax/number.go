package syntax

import "regexp"

var leadingZeros = regexp.MustCompile(`^(\+?)0[0_]*([0-9][0-9_]*)$`)

// Decimal strips leading zeros from a number, which Go and YAML 1.1 would read as octal.
func Decimal(text string) string { return leadingZeros.ReplaceAllString(text, "$1$2") }
