package cli

import "testing"

func TestBackup_Survivor(t *testing.T) { runRecovery(t, "survivor.txtar", nil) }

func TestSecrets_OtherKey(t *testing.T) { runRecovery(t, "secrets.txtar", nil) }

func TestMembers_RemoveNamesStrandedProxies(t *testing.T) { runRecovery(t, "stranded.txtar", nil) }
