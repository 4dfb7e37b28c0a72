package config

import (
	"os"
	"strings"
	"testing"
)

// The Helm chart rejects the keys that are not in its list.
func TestDocs_ChartKeys(t *testing.T) {
	const path = "../../deploy/helm/config-keys.txt"
	var want strings.Builder
	for _, f := range Fields() {
		want.WriteString(f.Key + "\n")
	}
	if *update {
		if err := os.WriteFile(path, []byte(want.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(path); err != nil || string(got) != want.String() {
		t.Errorf("%s is outdated (run with -update to rewrite): %v", path, err)
	}
}
