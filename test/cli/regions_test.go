package cli

import "testing"

func TestRegions_ListsAtLevelHome(t *testing.T) { runRecovery(t, "home_lists.txtar", nil) }

func TestRegions_CurrentAndFormerNames(t *testing.T) { runRecovery(t, "rename.txtar", nil) }

func TestRegions_SessionsAcrossARestore(t *testing.T) { runRecovery(t, "sessions.txtar", nil) }
