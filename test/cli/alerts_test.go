//go:build full

package cli

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"supercluster/test/testutil/need"
	"supercluster/test/testutil/testio"
)

// TestAlerts has Prometheus' own tool check docs/alerts.yaml and play series to its rules.
func TestAlerts(t *testing.T) {
	const rules = "../../docs/alerts.yaml"
	series := []string{"testdata/alerts_test.yaml", "testdata/alerts_days_test.yaml"}
	text := testio.ReadFile(t, rules)
	var played []byte
	for _, path := range series {
		some := testio.ReadFile(t, path)
		played = append(played, some...)
	}
	alerts := regexp.MustCompile(`(?m)^ +- alert: (\w+)`).FindAllStringSubmatch(string(text), -1)
	if len(alerts) < 20 {
		t.Errorf("%s has only %d rules", rules, len(alerts))
	}
	for _, a := range alerts {
		if !strings.Contains(string(played), `{alertname="`+a[1]+`"}`) {
			t.Errorf("%s is never seen to fire in %s", a[1], series)
		}
	}
	need.Program(t, "tools/install.sh --all", "promtool")
	for _, args := range [][]string{{"check", "rules", rules}, append([]string{"test", "rules"}, series...)} {
		if out, err := exec.CommandContext(t.Context(), "promtool", args...).CombinedOutput(); err != nil {
			t.Errorf("promtool %s: %v\n%s", strings.Join(args, " "), err, out)
		}
	}
}
