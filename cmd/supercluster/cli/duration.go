package cli

import (
	"cmp"
	"regexp"
	"strconv"
	"time"

	"supercluster/internal/base/fault"
)

// days matches a duration that starts with a number of days. The bound on the digits prevents an
// overflow of the product.
var days = regexp.MustCompile(`^([0-9]{1,5})d([0-9].*)?$`)

// ParseDays parses a duration that may start with days, such as 30d or 1d12h.
func ParseDays(text string) (time.Duration, error) {
	rest, whole := text, time.Duration(0)
	if m := days.FindStringSubmatch(text); m != nil {
		n, _ := strconv.Atoi(m[1]) // at most five digits
		rest, whole = cmp.Or(m[2], "0s"), time.Duration(n)*24*time.Hour
	}
	d, err := time.ParseDuration(rest)
	if err != nil || d+whole < d {
		return 0, fault.New(fault.Invalid, "%q is not a duration such as 90m, 24h or 30d", text)
	}
	return d + whole, nil
}
