package node

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"supercluster/test/testutil/testcli"
)

func TestSurvival_BackupOfStoppedReplicaChecksTheKey(t *testing.T) {
	_, all := startGroupRegions(t, 3)
	dc1, other := all[0], filepath.Join(t.TempDir(), "other.key")
	importOK(0, os.WriteFile(other, []byte(strings.Repeat("k", 42)+"g="), 0o600))
	dc1.do(enableSurvival)
	dc1.succeeds("secret put db password=one")
	dc1.Stop()
	create := func(key string) (_, remarks string, code int) {
		dir, text := t.TempDir(), &strings.Builder{}
		args := append(strings.Fields("backup create --group --level local --out"), dir, "--data-dir", dc1.Config.DataDir, "--secrets-key", key)
		code = testcli.Run(t.Context(), args, strings.NewReader(""), io.Discard, text)
		files, _ := filepath.Glob(filepath.Join(dir, "*"))
		return strings.Join(files, " "), text.String(), code
	}
	if files, remarks, code := create(other); code == 0 || files != "" || !strings.Contains(remarks, "not that of a member of the group") {
		t.Errorf("with another key: exit %d, files %q: %s", code, files, remarks)
	}
	if files, remarks, code := create(dc1.Config.Secrets.Key); code != 0 || files == "" {
		t.Errorf("with the key of a member: exit %d, files %q: %s", code, files, remarks)
	}
}
