//go:build full && !race

package cli

import "testing"

// TestScripts_Full runs the longer variants of the scenarios of TestScripts.
func TestScripts_Full(t *testing.T) { runScripts(t, "full/*") }

// TestScripts_OlderReleases upgrades from the releases before the last one, and federates with them.
func TestScripts_OlderReleases(t *testing.T) { runScripts(t, "released/*") }
