package valid

import (
	"strconv"
	"strings"

	"supercluster/internal/base/fault"
)

// Limits of what a health check expects of a response.
const (
	maxExpectedStatuses = 16
	maxExpectedBody     = 1024
)

// StatusRange parses an HTTP status such as `204` or an inclusive range such as `200-399`. Informational
// statuses are not valid, because they never end a response.
func StatusRange(text string) (first, last int, ok bool) {
	from, to, isRange := strings.Cut(text, "-")
	if !isRange {
		to = from
	}
	first, _ = strconv.Atoi(from) // 0 on an error
	last, _ = strconv.Atoi(to)
	return first, last, len(from) == 3 && len(to) == 3 && 200 <= first && first <= last && last <= 599
}

// Expectation checks the fields expect_status and expect_body of a health check that sends a method.
func Expectation(field, method string, statuses []string, body string) error {
	if n := len(statuses); n > maxExpectedStatuses {
		return fault.Field(field+".expect_status", "has %d entries, the limit is %d", n, maxExpectedStatuses)
	}
	for i, text := range statuses {
		if _, _, ok := StatusRange(text); !ok {
			return fault.Field(Indexed(field+".expect_status", i), "%s is not a status or a range of statuses between 200 and 599", Quote(text)).
				WithHint("for example, 204 or 200-399")
		}
	}
	switch {
	case len(body) > maxExpectedBody:
		return fault.Field(field+".expect_body", "has %d bytes, the limit is %d", len(body), maxExpectedBody)
	case body != "" && method == "HEAD":
		return fault.Field(field+".expect_body", "can never match, because the response to HEAD has no body").WithHint("use the method GET")
	}
	return nil
}
