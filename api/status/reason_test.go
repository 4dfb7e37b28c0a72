package status

import (
	"encoding/json"
	"maps"
	"testing"

	"supercluster/internal/base/fault"
)

func TestReason_TravelsWithAnyMessage(t *testing.T) {
	sent := fault.New(fault.Conflict, "reworded").WithReason(fault.RequestIDReused, fault.Details{"revision": "7"})
	text, err := json.Marshal(NewBody(sent, ""))
	const want = `{"kind":"conflict","message":"reworded","reason":"request-id-reused","details":{"revision":"7"}}`
	if err != nil || string(text) != want {
		t.Errorf("got %s, %v; want %s", text, err, want)
	}
	for _, got := range []*fault.Error{Public(FromGRPC(ToGRPC(sent))), NewBody(sent, "").Fault()} {
		if got.Reason != sent.Reason || !maps.Equal(got.Details, sent.Details) || got.Revision != 0 {
			t.Errorf("got %+v", *got)
		}
	}
	warning := fault.Warning{Text: "reworded", Reason: fault.RouteShadowed, Details: fault.Details{"route": "a"}}
	if got := Warning(warning.Text, WarningReasons([]fault.Warning{warning})); got.Reason != warning.Reason || got.Details["route"] != "a" {
		t.Errorf("got %+v", got)
	}
}

func TestReason_IsDerivedForThePreviousRelease(t *testing.T) {
	sent := fault.New(fault.Conflict, "the request ID was already used for another operation").WithHint("use a new request ID")
	for _, got := range []error{FromGRPC(ToGRPC(sent)), NewBody(sent, "").Fault()} {
		if fault.ReasonOf(got) != fault.RequestIDReused {
			t.Errorf("%v has the reason %q", got, fault.ReasonOf(got))
		}
	}
}
