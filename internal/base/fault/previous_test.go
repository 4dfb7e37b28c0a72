package fault

import (
	"maps"
	"slices"
	"testing"
)

// The messages are those of release 0.5.0.
func TestReceived(t *testing.T) {
	for _, tt := range []struct {
		kind    Kind
		message string
		reason  Reason
		details Details
	}{
		{Conflict, "the request ID was already used for a different request, at revision 12", RequestIDReused, Details{"revision": "12"}},
		{Conflict, "the request ID was already used for another operation", RequestIDReused, nil},
		{IdempotencyExpired, "the request ID was already used, but this node lacks the key to compare the two requests", "", nil},
		{Conflict, `namespace "a" is not empty`, NotEmpty, nil},
		{Invalid, "path is already in use at secret/", PathInUse, Details{"path": "secret/"}},
		{Invalid, `already has the access policy "old"`, Taken, Details{"name": "old"}},
		{Invalid, `is already a key of consumer "c"`, Taken, Details{"name": "c"}},
		{Conflict, "the target already has the policy old, which stays in effect until it is deleted", Taken, Details{"name": "old"}},
		{Unauthenticated, "the caller is not authenticated: this region requires a token", NoCredentials, nil},
		{
			Denied, `permission denied for "a/token:ci": missing permission: get route "r" in tenant "default", namespace "n"`,
			MissingPermission,
			Details{"caller": "a/token:ci", "tenant": "default", "namespace": "n"},
		},
		{Exhausted, `quota exceeded for tenant "a": max-entries is 3`, QuotaExceeded, Details{"limit": "entries"}},
		{Unsupported, `there is no method /x in region "eu"`, UnknownMethod, nil},
		{Invalid, "2020-01-01T00:00:00Z is before the retention period of 72h", BeforeRetention, nil},
		{Invalid, "2090-01-01T00:00:00Z is in the future", InFuture, nil},
		{Invalid, "is not valid JSON: line 2, column 7: unexpected end", MalformedValue, Details{"line": "2", "column": "7"}},
		{
			Invalid, `"a" violates schema "s": at '/b': additional properties 'c' not allowed`,
			SchemaViolation,
			Details{"pointer": "/b", "property": "c"},
		},
		{Unavailable, "no node of the region is unsealed: the key is missing", AllSealed, nil},
		{Unavailable, "this server has no leader, and would not learn of revoked API keys", ProxyNeedsLeader, nil},
		{NotFound, `"b" is not another member of region "eu"`, "", nil},
	} {
		if got := Received(New(tt.kind, "%s", tt.message)); got.Reason != tt.reason || !maps.Equal(got.Details, tt.details) {
			t.Errorf("%s: got %q %v, want %q %v", tt.message, got.Reason, got.Details, tt.reason, tt.details)
		}
	}
	if got := Received(New(Conflict, "it is not empty").WithReason("newer", nil)); got.Reason != "newer" {
		t.Errorf("a reason that was sent became %q", got.Reason)
	}
}

func TestReceivedWarning(t *testing.T) {
	route := Details{"route": "a"}
	for _, want := range []Warning{
		{`the route is shadowed and never matches: route "a" receives the requests for h/: the higher priority wins`, RouteShadowed, route},
		{`route "a" receives the requests below h/x/: the longer prefix wins`, RouteOverlap, route},
		{`this route, not route "a", receives the requests for h/: the first by name wins`, RouteOverlap, route},
		{`access "p" targets route "a" and does not apply to the requests that this route takes over from it`, PolicyBypassed, route},
		{`waf "p" has no effect, because there is no route "a"`, PolicyWithoutTarget, Details{"kind": "waf", "name": "p"}},
		{"its backends would not survive a takeover: the route is federated", LocalBackends, nil},
		{"the setting has no effect", "", nil},
	} {
		if got := ReceivedWarning(want.Text); got.Reason != want.Reason || !maps.Equal(got.Details, want.Details) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
}

func TestReasons_AreDocumented(t *testing.T) {
	for _, p := range slices.Concat(previousErrors, previousWarnings) {
		if !slices.ContainsFunc(Reasons(), func(d ReasonDoc) bool { return d.Reason == p.reason && d.Warning == (p.kinds == nil) }) {
			t.Errorf("%s has no row", p.reason)
		}
	}
}
