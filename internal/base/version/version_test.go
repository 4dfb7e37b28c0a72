package version

import (
	"path/filepath"
	"runtime/debug"
	"strings"
	"testing"

	"supercluster/test/testutil/testio"
)

func TestIdentify(t *testing.T) {
	const commit, pseudo = "0123456789abcdef0123456789abcdef01234567", "v0.0.0-20270101000000-0123456789ab"
	number := strings.TrimSpace(release)
	for name, tt := range map[string]struct{ linkedVersion, linkedCommit, module, revision, modified, want, wantCommit string }{
		"without Git":   {module: "(devel)", want: number},
		"without a tag": {module: pseudo, revision: commit, want: number + "+0123456", wantCommit: commit},
		"modified":      {module: pseudo + "+dirty", revision: commit, modified: "true", want: number + "+0123456-dirty", wantCommit: commit},
		"tagged":        {module: "v1.2.0", revision: commit, want: "v1.2.0", wantCommit: commit},
		"modified tag":  {module: "v1.2.0+dirty", revision: commit, modified: "true", want: "v1.2.0-dirty", wantCommit: commit},
		"linked commit": {linkedCommit: commit, want: number + "+0123456", wantCommit: commit},
		"both linked":   {linkedVersion: "own", linkedCommit: "fedcba98", revision: commit, want: "own", wantCommit: "fedcba98"},
	} {
		version, commit := identify(tt.linkedVersion, tt.linkedCommit, &debug.BuildInfo{
			Main:     debug.Module{Version: tt.module},
			Settings: []debug.BuildSetting{{Key: "vcs.revision", Value: tt.revision}, {Key: "vcs.modified", Value: tt.modified}},
		})
		if version != tt.want || commit != tt.wantCommit {
			t.Errorf("%s: got %q and %q, want %q and %q", name, version, commit, tt.want, tt.wantCommit)
		}
	}
}

// Helm and the package managers read the version from their own manifests.
func TestCopiesMatch(t *testing.T) {
	for path, lines := range map[string]string{
		"deploy/helm/Chart.yaml":       "version: NUMBER\nappVersion: \"NUMBER\"",
		"client/node/package.json":     `  "version": "NUMBER",`,
		"client/python/pyproject.toml": `version = "NUMBER"`,
		"client/rust/Cargo.toml":       `version = "NUMBER"`,
	} {
		text := testio.ReadFile(t, filepath.Join("../../..", path))
		if want := strings.ReplaceAll(lines, "NUMBER", strings.TrimSpace(release)); !strings.Contains(string(text), "\n"+want+"\n") {
			t.Errorf("%s does not match VERSION: want\n%s", path, want)
		}
	}
}
