//go:build full

package cli

import "testing"

func TestRetireData_SeveralServers(t *testing.T) { runRecovery(t, "retire_data.txtar", nil) }
