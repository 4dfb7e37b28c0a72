package security

import (
	"cmp"
	"regexp"
	"strconv"
	"time"

	"supercluster/internal/fault"
)

// days matches a duration that starts with a number of days. The bound on the digits prevents an
// overflow of the product.
var days = regexp.MustCompile(`^([0-9]{1,5})d([0-9].*)?$`)

// lifetime is a flag value for a duration that may start with days, such as 30d or 1d12h.
type lifetime time.Duration

func (l *lifetime) Type() string { return "duration" }

func (l *lifetime) String() string { return time.Duration(*l).String() }

func (l *lifetime) Set(text string) error {
	rest, whole := text, time.Duration(0)
	if m := days.FindStringSubmatch(text); m != nil {
		n, _ := strconv.Atoi(m[1]) // at most five digits
		rest, whole = cmp.Or(m[2], "0s"), time.Duration(n)*24*time.Hour
	}
	d, err := time.ParseDuration(rest)
	switch {
	case err != nil || d+whole < d:
		return fault.New(fault.Invalid, "%q is not a duration such as 90m, 24h or 30d", text)
	case d+whole == 0: // package cli rejects negative durations
		return fault.New(fault.Invalid, "must be greater than 0; omit the flag for a token that does not expire")
	}
	*l = lifetime(d + whole)
	return nil
}
