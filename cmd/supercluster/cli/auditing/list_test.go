package auditing

import (
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
)

func TestMethodName(t *testing.T) {
	for given, want := range map[string]string{"putconfig": "PutConfig", "configservice/putconfig": "ConfigService/PutConfig", "dropped": "Dropped"} {
		if got, known := methodName(given); got != want || !known {
			t.Errorf("%s: %s, %v", given, got, known)
		}
	}
	if got, known := methodName("nope"); got != "nope" || known {
		t.Errorf("nope: %s, %v", got, known)
	}
}

func TestResult_ShowsFailures(t *testing.T) {
	for outcome, want := range map[string]string{"ok": "allowed", "started": "allowed, started", "exhausted": "failed, exhausted"} {
		if got := result(&pb.AuditEntry{Decision: "allowed", Outcome: outcome}); got != want {
			t.Errorf("%s: %s", outcome, got)
		}
	}
}
