package fault

import "fmt"

// Reason is a stable code that tells errors of one kind, or warnings, apart. Programs branch on it, never on a message.
// Codes travel on the wire, so none is ever renamed or given another meaning.
type Reason string

// Details are the values that go with a Reason, by name. They contain nothing that the message does not.
type Details map[string]string

// The reasons. Reasons describes them.
const (
	RequestIDReused   Reason = "request-id-reused"
	NotEmpty          Reason = "not-empty"
	Taken             Reason = "taken"
	NoCredentials     Reason = "no-credentials"
	MissingPermission Reason = "missing-permission"
	QuotaExceeded     Reason = "quota-exceeded"
	UnknownMethod     Reason = "unknown-method"
	BeforeRetention   Reason = "before-retention"
	InFuture          Reason = "in-future"
	MalformedValue    Reason = "malformed-value"
	SchemaViolation   Reason = "schema-violation"
	AllSealed         Reason = "all-sealed"
	ProxyNeedsLeader  Reason = "proxy-needs-leader"
	ClosedByPeer      Reason = "closed-by-peer"
	PeerTooOld        Reason = "peer-too-old"
	TLSFailed         Reason = "tls-failed"
	PlaintextRejected Reason = "plaintext-rejected"
	MisspelledFlag    Reason = "misspelled-flag"
	PathInUse         Reason = "path-in-use"
	CopyTooOld        Reason = "copy-too-old"

	RouteShadowed       Reason = "route-shadowed"
	RouteOverlap        Reason = "route-overlap"
	PolicyBypassed      Reason = "policy-bypassed"
	PolicyWithoutTarget Reason = "policy-without-target"
	LocalBackends       Reason = "local-backends"
	OtherClients        Reason = "other-clients"
)

// ReasonDoc is a row of the error reference.
type ReasonDoc struct {
	Reason  Reason
	Warning bool
	Meaning string
}

// Reasons lists every reason.
func Reasons() []ReasonDoc {
	return []ReasonDoc{
		{RequestIDReused, false, "The request ID belongs to a different request. `revision` is the revision of that request, if it is known."},
		{NotEmpty, false, "The tenant or namespace cannot be deleted, because it still has records."},
		{Taken, false, "Another resource of the same kind has the target, username or key. `name` is that resource."},
		{NoCredentials, false, "The server requires a token or a client certificate, and the caller has none that is valid here."},
		{MissingPermission, false, "`caller` lacks a permission. `tenant` and `namespace` say where, if a binding could grant it there."},
		{QuotaExceeded, false, "A quota of the tenant is used up. `limit` is its name without `max-`."},
		{UnknownMethod, false, "The region that received a forwarded call does not have the method."},
		{BeforeRetention, false, "A time in a timeline query is before the retention period."},
		{InFuture, false, "A time in a timeline query is in the future."},
		{MalformedValue, false, "A config value is not valid in its format. The problem is at `line`, and at `column` if that is known."},
		{SchemaViolation, false, "A config value violates a schema at the JSON pointer `pointer`. `property` is a key that is not allowed."},
		{AllSealed, false, "The region cannot issue workload identities until one of its nodes is unsealed."},
		{ProxyNeedsLeader, false, "A server without a leader has disconnected a built-in proxy, which then tries the other servers."},
		{ClosedByPeer, false, "Another region has closed the federation link, and has said why."},
		{PeerTooOld, false, "Another region runs a release that is too old for a federation link."},
		{TLSFailed, false, "The client's TLS handshake with the server failed."},
		{PlaintextRejected, false, "The client connected without TLS to a port that expects TLS or another protocol."},
		{MisspelledFlag, false, "A command does not have the flag, but has one with a similar name."},
		{PathInUse, false, "The path of a new Vault mount overlaps with that of the mount at `path`."},
		{CopyTooOld, false, "This region's copy of the records of `region` is too old for a bounded read. `age` is in seconds, if it is known."},

		{RouteShadowed, true, "The route never matches. `route` receives its requests."},
		{RouteOverlap, true, "The route and `route` match some of the same requests."},
		{PolicyBypassed, true, "The route takes over requests from `route`, and a policy of that route does not apply to them."},
		{PolicyWithoutTarget, true, "The target of a policy was deleted. `kind` and `name` identify the policy."},
		{LocalBackends, true, "The route is federated, but its backends are registered only in this region."},
		{OtherClients, true, "The warning concerns only Envoy, or gRPC clients without a proxy. The built-in proxy is not affected."},
	}
}

// WithReason returns a copy with a reason. details can be nil.
func (e *Error) WithReason(reason Reason, details Details) *Error {
	c := *e
	c.Reason, c.Details = reason, details
	return &c
}

// Deny returns the error for a caller who lacks a permission.
func Deny(caller, format string, args ...any) *Error {
	return New(Denied, "permission denied for %q: %s", caller, fmt.Sprintf(format, args...)).
		WithReason(MissingPermission, Details{"caller": caller})
}

// ReasonOf returns the reason of the first Error in a chain. It is empty if there is none.
func ReasonOf(err error) Reason {
	if e, ok := As(err); ok {
		return e.Reason
	}
	return ""
}

// Warning is a message about a request that has succeeded. Reason is optional, as in an Error.
type Warning struct {
	Text    string
	Reason  Reason
	Details Details
}

// Warnings returns the texts of several lists as warnings without a reason.
func Warnings(lists ...[]string) (all []Warning) {
	for _, texts := range lists {
		for _, text := range texts {
			all = append(all, Warning{Text: text})
		}
	}
	return all
}

// WarningsFor returns texts as warnings that have the same reason.
func WarningsFor(reason Reason, texts ...string) (all []Warning) {
	for _, text := range texts {
		all = append(all, Warning{Text: text, Reason: reason})
	}
	return all
}

// Texts returns the texts of warnings.
func Texts(warnings []Warning) (all []string) {
	for _, w := range warnings {
		all = append(all, w.Text)
	}
	return all
}
