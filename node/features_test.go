//go:build integration

package node_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"supercluster/test/testutil/testdev"
)

// The features stop in the reverse order of their list, and some depend on their position in it.
func TestFeatures_StopOrder(t *testing.T) {
	var d *testdev.Regions
	if !t.Run("run", func(t *testing.T) {
		d = testdev.Start(t, map[string][]string{"log-level": {"debug"}, "log-format": {"json"}})
	}) {
		return
	}
	var stopped []string
	for line := range strings.Lines(d.Log.String()) {
		var entry struct{ Msg, Part string }
		if json.Unmarshal([]byte(line), &entry) == nil && entry.Msg == "component stopped" {
			stopped = append(stopped, entry.Part)
		}
	}
	want := []string{
		"systemd", "federation", "xds streams", "api", "admin socket", "health", "xds", "backup schedules", "key ring", "audit",
		"live view", "region", "api assembly", "telemetry",
	}
	if got := slices.DeleteFunc(stopped, func(part string) bool { return !slices.Contains(want, part) }); !slices.Equal(got, want) {
		t.Errorf("the parts stopped in the order %q, want %q", got, want)
	}
}
