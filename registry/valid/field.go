package valid

import (
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"google.golang.org/protobuf/types/known/durationpb"

	"supercluster/internal/base/fault"
	"supercluster/internal/certs/pemtext"
)

// Indexed returns the path of an element of a repeated field, such as "hosts[2]".
func Indexed(field string, i int) string { return field + "[" + strconv.Itoa(i) + "]" }

// Nested returns the path of a field of a message. An empty message means the request itself.
func Nested(message, field string) string {
	if message == "" {
		return field
	}
	return message + "." + field
}

// Quote quotes user input for an error message, so that it never reaches a terminal unescaped. Long
// input is truncated.
func Quote(s string) string {
	const most = 80
	if len(s) <= most {
		return strconv.Quote(s)
	}
	return strconv.Quote(s[:most]) + "..."
}

// Text checks that s is valid UTF-8, contains no NUL byte and is at most limit bytes long.
func Text(field, s string, limit int) error {
	switch {
	case len(s) > limit:
		return fault.Field(field, "%s is %d bytes long, the limit is %d", Quote(s), len(s), limit)
	case !utf8.ValidString(s):
		return fault.Field(field, "%s is not valid UTF-8", Quote(s))
	case strings.ContainsRune(s, 0):
		return fault.Field(field, "%s contains a NUL byte", Quote(s))
	}
	return nil
}

// Line is like Text, but also rejects control characters.
func Line(field, s string, limit int) error {
	if err := Text(field, s, limit); err != nil {
		return err
	}
	if strings.ContainsFunc(s, unicode.IsControl) {
		return fault.Field(field, "%s contains a control character", Quote(s))
	}
	return nil
}

// Duration checks that *d is between least and most. If *d is nil, it is set to fallback.
func Duration(field string, d **durationpb.Duration, fallback, least, most time.Duration) error {
	if *d == nil {
		*d = durationpb.New(fallback)
		return nil
	}
	if err := (*d).CheckValid(); err != nil {
		return fault.Field(field, "is not a valid duration")
	}
	switch got := (*d).AsDuration(); {
	case got < least:
		return fault.Field(field, "%v is below the minimum of %v", got, least)
	case got > most:
		return fault.Field(field, "%v exceeds the maximum of %v", got, most)
	}
	return nil
}

// Percentage checks that *p is between 0 and 100. A nil p is valid.
func Percentage(field string, p *float64) error {
	if p != nil && !(*p >= 0 && *p <= 100) { // also rejects NaN
		return fault.Field(field, "%v must be between 0 and 100", *p)
	}
	return nil
}

// PEM repairs the damage that editors and YAML do to PEM data, and returns the data in a form that
// Go and Envoy parse identically.
func PEM(field, text string) (string, error) {
	repaired, err := pemtext.Repair(text)
	if err != nil {
		return "", fault.Field(field, "is not in PEM format: it %v", err)
	}
	return repaired, nil
}
