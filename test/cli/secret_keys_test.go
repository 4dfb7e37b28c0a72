package cli

import "testing"

// TestSecretKeys_Files covers missing, wrong and exposed key files, restores, and dev.
func TestSecretKeys_Files(t *testing.T) { runRecovery(t, "secret_files.txtar", nil) }
