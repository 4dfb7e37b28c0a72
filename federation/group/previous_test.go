package group

import (
	"encoding/json"
	"testing"

	"supercluster/federation/transfer"
	"supercluster/internal/base/fault"
)

func TestCheckProved(t *testing.T) {
	counts := make([]transfer.Count, 1)
	for _, c := range []struct {
		name, stored string
		data         transfer.Survey
		refused      bool
	}{
		{"secrets in release 0.5.0", `{"step":"finished"}`, transfer.Survey{Encrypted: true, Counts: counts}, true},
		{"only keys in release 0.5.0", `{"step":"finished"}`, transfer.Survey{Counts: counts}, false},
		{"secrets with a proof", `{"step":"finished","proved":true}`, transfer.Survey{Encrypted: true, Counts: counts}, false},
	} {
		var s setting
		if err := json.Unmarshal([]byte(c.stored), &s); err != nil {
			t.Fatal(err)
		}
		if err := s.checkProved(c.data, "eu"); (err != nil) != c.refused || err != nil && !fault.Is(err, fault.Conflict) {
			t.Errorf("%s: got %v", c.name, err)
		}
	}
}
