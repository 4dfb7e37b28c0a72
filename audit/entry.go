package audit

import (
	"fmt"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"supercluster/internal/base/fault"
)

// Entry describes a call. The message AuditEntry documents the fields.
type Entry struct {
	Actor, Accessor  string
	Client           netip.AddrPort
	Origin, Protocol string

	Method, Verb, Kind string
	Tenant, Namespace  string
	// TenantUID is the ID of the tenant whose administrators may read the entry. If it is empty,
	// only region-wide administrators may.
	TenantUID string
	Names     []string

	Denied          bool
	Outcome, Reason string
	Revision        uint64
	Home, RequestID string

	dropped uint64
}

// Values of an entry's outcome, in addition to the error kinds, and of its decision.
const (
	OutcomeOK      = "ok"
	OutcomeStarted = "started"

	decisionAllowed = "allowed"
	decisionDenied  = "denied"
)

// Verbs that entries have in addition to those of package access.
const (
	VerbLogin  = "login"
	VerbLogout = "logout"
)

// The methods of the entries that the log writes about itself.
const (
	methodDropped   = "AuditLog/Dropped"
	methodRecovered = "AuditLog/Recovered"
	methodRebuilt   = "AuditLog/Rebuilt"
	methodDamaged   = "AuditLog/Damaged"
)

const (
	// maxText is the length at which a string is cut.
	maxText = 1024
	// maxNameBytes is the size at which a list of names continues in another entry.
	maxNameBytes = 8 << 10
	// maxLine exceeds the longest line that these limits allow, with every byte escaped.
	maxLine = 256 << 10
)

// appendFields appends the JSON members of an entry, each after a comma, with the given names.
func (e *Entry) appendFields(b []byte, names []string) []byte {
	b = appendText(b, `,"actor":`, e.Actor)
	b = appendText(b, `,"accessor":`, e.Accessor)
	b = appendClient(b, e.Client)
	b = appendText(b, `,"origin":`, e.Origin)
	b = appendText(b, `,"protocol":`, e.Protocol)
	b = appendText(b, `,"method":`, e.Method)
	b = appendText(b, `,"verb":`, e.Verb)
	b = appendText(b, `,"kind":`, e.Kind)
	b = appendText(b, `,"tenant":`, e.Tenant)
	b = appendText(b, `,"tenant_uid":`, e.TenantUID)
	b = appendText(b, `,"namespace":`, e.Namespace)
	if len(names) > 0 {
		b = append(b, `,"names":[`...)
		for _, name := range names {
			b = append(appendString(b, name), ',')
		}
		b[len(b)-1] = ']'
	}
	if e.Denied {
		b = append(b, deniedMember...)
	} else {
		b = append(b, `,"decision":"`+decisionAllowed+`"`...)
	}
	b = appendText(b, `,"outcome":`, e.Outcome)
	b = appendText(b, `,"reason":`, e.Reason)
	b = appendNumber(b, `,"revision":`, e.Revision)
	b = appendText(b, `,"home":`, e.Home)
	b = appendText(b, `,"request_id":`, e.RequestID)
	return appendNumber(b, `,"dropped":`, e.dropped)
}

const deniedMember = `,"decision":"` + decisionDenied + `"`

// splitNames returns the names that fit into one entry, and the rest.
func splitNames(names []string) (first, rest []string) {
	size := 0
	for i, name := range names {
		if size += min(len(name), maxText) + len(`"",`); size > maxNameBytes {
			return names[:i], names[i:]
		}
	}
	return names, nil
}

func appendClient(b []byte, client netip.AddrPort) []byte {
	if !client.IsValid() {
		return b
	}
	b = append(b, `,"client":"`...)
	if addr := client.Addr().Unmap().WithZone(""); client.Port() == 0 {
		b = addr.AppendTo(b)
	} else {
		b = netip.AddrPortFrom(addr, client.Port()).AppendTo(b)
	}
	return append(b, '"')
}

func appendNumber(b []byte, key string, n uint64) []byte {
	if n == 0 {
		return b
	}
	return strconv.AppendUint(append(b, key...), n, 10)
}

func appendText(b []byte, key, s string) []byte {
	if s == "" {
		return b
	}
	return appendString(append(b, key...), s)
}

// plain marks the bytes that need no escape and are not part of the prefix of a credential.
var plain = func() (table [256]bool) {
	for c := ' '; c <= '~'; c++ {
		table[c] = !strings.ContainsRune(`"\_J`, c)
	}
	return table
}()

// credential matches API tokens, join tokens and JWTs, which a caller may pass as a name by mistake.
var credential = regexp.MustCompile(`(?:sct|scj1)_[\w-]{16,}|eyJ[\w-]{8,}\.[\w-]{8,}\.[\w-]*`)

// appendString appends a JSON string that is safe to print and contains no credential.
func appendString(b []byte, s string) []byte {
	simple := len(s) <= maxText
	for i := 0; simple && i < len(s); i++ {
		simple = plain[s[i]]
	}
	b = append(b, '"')
	if simple {
		return append(append(b, s...), '"')
	}
	if strings.Contains(s, "sct_") || strings.Contains(s, "scj1_") || strings.Contains(s, "eyJ") {
		s = credential.ReplaceAllLiteralString(s, "[redacted]")
	}
	for i, r := range s { // an invalid byte becomes U+FFFD
		switch {
		case i >= maxText:
			return append(b, `..."`...)
		case r == '"' || r == '\\':
			b = append(b, '\\', byte(r))
		case r < ' ' || r > '~' && fault.Visible(string(r)) != string(r):
			b = fmt.Appendf(b, `\u%04x`, r)
		default:
			b = utf8.AppendRune(b, r)
		}
	}
	return append(b, '"')
}
