//go:build full

package node

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testca"
)

// TestThirdParty_ImportEtcd runs the scenarios against etcd 3.4, and against bench/peer/etcd, which it builds
// unless SUPERCLUSTER_ETCD names a binary.
func TestThirdParty_ImportEtcd(t *testing.T) {
	if os.Getenv("SUPERCLUSTER_THIRD_PARTY") == "" {
		t.Skip("SKIP: requires etcd; run tools/third-party.sh")
	}
	released := filepath.Join(os.Getenv("SUPERCLUSTER_THIRD_PARTY"), "servers", "bin", "etcd")
	start := func(t *testing.T, scheme string, args func(client, peer string) []string) string {
		group, ports := importOK(procs.NewGroup()), importOK(procs.FreePorts(2))
		t.Cleanup(group.Close)
		address := fmt.Sprint("127.0.0.1:", ports[0])
		importOK(group.Start("etcd", args(scheme+address, fmt.Sprint("http://127.0.0.1:", ports[1]))...))
		return address
	}
	flags := func(client, peer string) []string {
		return []string{
			released, "--listen-client-urls=" + client, "--advertise-client-urls=" + client,
			"--listen-peer-urls=" + peer, "--initial-advertise-peer-urls=" + peer, "--initial-cluster=default=" + peer,
		}
	}
	t.Run("released", func(t *testing.T) { importScenarios(t, startImportRegion(t), start(t, "http://", flags)) })
	t.Run("latest", func(t *testing.T) {
		latest := os.Getenv("SUPERCLUSTER_ETCD")
		if latest == "" {
			latest = filepath.Join(os.Getenv("SUPERCLUSTER_THIRD_PARTY"), "go", "etcd")
			if out, err := exec.CommandContext(t.Context(), "go", "-C", "../../bench", "build", "-o", latest, "./peer/etcd").CombinedOutput(); err != nil {
				t.Fatalf("%v: %s", err, out)
			}
		}
		importScenarios(t, startImportRegion(t), start(t, "http://", func(client, peer string) []string {
			return []string{latest, "-data-dir", "data", "-client", client, "-peer", peer}
		}))
	})
	t.Run("credentials", func(t *testing.T) {
		ca, dir := testca.New(), t.TempDir()
		testca.Write(dir+"/ca", ca.Certificate)
		testca.Write(dir+"/node", ca.Issue(testca.Names("127.0.0.1")))
		testImportCredentials(startImportRegion(t), dir, start(t, "https://", func(client, peer string) []string {
			return append(flags(client, peer), "--cert-file="+dir+"/node.pem", "--key-file="+dir+"/node.key", "--trusted-ca-file="+dir+"/ca.pem", "--client-cert-auth")
		}))
	})
}
