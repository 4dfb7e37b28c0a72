package e2e

import (
	"os"
	"path/filepath"
	"testing"
)

// TestTLS types every command of docs/guides/tls.md in an empty folder, with supercluster on the path and no settings of an earlier day.
func TestTLS(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	abs, dir := prepared(t, "curl", "python3"), t.TempDir()
	path := filepath.Join(abs, "bin") + ":" + filepath.Join(abs, ".tools", "bin") + ":" + os.Getenv("PATH")
	page := func(kind string) string { return commands(t, "docs/guides/tls.md", kind) }
	script := tlsBegin + page("quickstart") + page("renewal") + tlsReloaded + page("three") + page("grpc") + page("end") + tlsEnd
	typed(t, dir, []string{"PATH=" + path, "HOME=" + t.TempDir()}, script,
		"hello from web", "edge-1", "certificate tls/n1.pem valid until 20", "the configuration of node n1 in region dc1 is valid", "all has ended")
}

const (
	tlsBegin = `
set -eu -o pipefail
trap 'code=$?; set +x; tail -n 20 *.log; kill $(jobs -p) 2>/dev/null || true; exit $code' EXIT
set -x
`
	// A signal is not answered: the log says what became of it.
	tlsReloaded = `
for i in $(seq 300); do grep -q 'reloaded: ' n1.log && break; sleep 0.1; done
grep 'reloaded: ' n1.log
`
	tlsEnd = `
wait
echo all has ended
`
)
