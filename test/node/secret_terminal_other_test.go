//go:build !linux

package node

import "testing"

func (secretCLI) testTerminal(t *testing.T) { t.Skip("SKIP: the test opens a Linux pseudo-terminal") }
