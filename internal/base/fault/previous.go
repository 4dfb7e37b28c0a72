package fault

import (
	"regexp"
	"slices"
	"strings"
)

// Release 0.5.0 sends no reasons. This file derives them from its messages, which can no longer change.
// Do not update a pattern when a message of the current release changes.

// previousText describes a message of 0.5.0.
type previousText struct {
	reason Reason
	// kinds are those of the error. A warning has none.
	kinds []Kind
	// part is a text in the message. It avoids compiling the pattern for other messages, and at the start of every program.
	part string
	// pattern must match too. Its named groups are the details.
	pattern string
}

var previousErrors = []previousText{
	{RequestIDReused, []Kind{Conflict}, "request ID was already used", `already used(?:.*at revision (?P<revision>\d+))?`},
	{NotEmpty, []Kind{Conflict}, "is not empty", `is not empty$`},
	{Taken, []Kind{Invalid}, "already ", `already (?:has the [a-z]+ policy|used by consumer|a key of consumer) "(?P<name>[^"]+)"$`},
	{Taken, []Kind{Conflict}, "the target already", `^the target already has the policy (?P<name>[^,]*)`},
	{NoCredentials, []Kind{Unauthenticated}, "is not authenticated", `^the caller is not authenticated`},
	{
		MissingPermission,
		[]Kind{Denied},
		"permission denied for ",
		`^permission denied for "(?P<caller>[^"]*)"(?:.*?tenant "(?P<tenant>[^"]*)")?(?:.*?namespace "(?P<namespace>[^"]*)")?`,
	},
	{QuotaExceeded, []Kind{Busy, Exhausted}, "quota exceeded", `^quota exceeded for tenant "[^"]*": max-(?P<limit>\S+) `},
	{UnknownMethod, []Kind{Unsupported}, "there is no method ", `^there is no method `},
	{BeforeRetention, []Kind{Invalid}, " is before the retention period of ", ""},
	{InFuture, []Kind{Invalid}, " is in the future", ` is in the future$`},
	{MalformedValue, []Kind{Invalid}, "is not valid ", `^is not valid [\w-]+: line (?P<line>\d+)(?:, column (?P<column>\d+))?`},
	{
		SchemaViolation,
		[]Kind{Invalid},
		" violates schema ",
		`^".* violates schema "[^"]*": at '(?P<pointer>.*?)': (?:additional properties '(?P<property>.*?)')?`,
	},
	{AllSealed, []Kind{Unavailable}, "is unsealed", `^no node of the region is unsealed`},
	{ProxyNeedsLeader, []Kind{Unavailable}, "this server has no leader", `^this server has no leader`},
	{PathInUse, []Kind{Invalid}, "path is already in use at ", `path is already in use at (?P<path>.+)$`},
}

var previousWarnings = []previousText{
	{RouteShadowed, nil, "is shadowed", `^the route is shadowed and never matches: route "(?P<route>[^"]+)" receives`},
	{RouteOverlap, nil, " receives the requests ", `^(?:this route, not )?route "(?P<route>[^"]+)",? receives`},
	{PolicyBypassed, nil, "the requests that this route takes over", ` targets route "(?P<route>[^"]+)"`},
	{PolicyWithoutTarget, nil, " has no effect", `^(?P<kind>[a-z]+) "(?P<name>[^"]+)" has no effect`},
	{LocalBackends, nil, "its backends would not survive a takeover: ", ""},
}

func (p previousText) match(text string) (details Details, ok bool) {
	if !strings.Contains(text, p.part) {
		return nil, false
	}
	pattern := regexp.MustCompile(p.pattern)
	groups := pattern.FindStringSubmatch(text)
	for i, value := range groups {
		if i == 0 || value == "" {
			continue
		}
		if details == nil {
			details = Details{}
		}
		details[pattern.SubexpNames()[i]] = value
	}
	return details, groups != nil
}

// Received completes an error from another process. If the error has no reason, it gets the one that its message has in 0.5.0.
func Received(e *Error) *Error {
	if e.Reason != "" {
		return e
	}
	for _, p := range previousErrors {
		if !slices.Contains(p.kinds, e.Kind) {
			continue
		}
		if details, ok := p.match(e.Message); ok {
			return e.WithReason(p.reason, details)
		}
	}
	return e
}

// ReceivedWarning is Received for a warning that has arrived without a reason.
func ReceivedWarning(text string) Warning {
	for _, p := range previousWarnings {
		if details, ok := p.match(text); ok {
			return Warning{Text: text, Reason: p.reason, Details: details}
		}
	}
	return Warning{Text: text}
}
