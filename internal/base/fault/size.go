package fault

import (
	"fmt"
	"strconv"
	"strings"
)

// Size gives a number of bytes as people say it, such as 1.4 MiB.
func Size(n int) string {
	unit := "KiB"
	amount := float64(n) / (1 << 10)
	switch {
	case n < 1<<10:
		return strconv.Itoa(n) + " bytes"
	case n >= 1<<20:
		unit, amount = "MiB", amount/(1<<10)
	}
	return strings.TrimSuffix(strconv.FormatFloat(amount, 'f', 1, 64), ".0") + " " + unit
}

// Oversized makes the error about something, such as "a value", that has more bytes than its limit.
func Oversized(field, what string, n, limit int) *Error {
	size := Size(n)
	if size == Size(limit) {
		size = strconv.Itoa(n) + " bytes"
	}
	return &Error{Kind: TooLarge, Field: field, Message: fmt.Sprintf("%s must not exceed %s (got %s)", what, Size(limit), size)}
}
