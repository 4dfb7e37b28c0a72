//go:build full && !race

package cli

import "testing"

// TestScripts_Full runs the longer variants of the scenarios of TestScripts.
func TestScripts_Full(t *testing.T) { runScripts(t, "full/*") }
