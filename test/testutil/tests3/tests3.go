// Package tests3 gives a test a real S3 server: MinIO on loopback, with one bucket, until the test ends. Only tests import it.
package tests3

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
)

// The bucket and its credentials.
const (
	Bucket = "backups"
	Key    = "test-access-key"
	Secret = "test-secret-key"
)

// consolePort is refused by MinIO for its API, even with the console off.
const consolePort = 13333

// Start returns the URL of a new server. Without MinIO on PATH the test is skipped, or fails where real clients are required.
func Start(t *testing.T) string {
	t.Helper()
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	need.Program(t, "tools/install.sh --all", "minio")
	check := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	g := procs.GroupFor(t)
	ports, err := procs.FreePorts(2)
	check(err)
	if ports[0] == consolePort {
		ports = ports[1:]
	}
	address := fmt.Sprintf("127.0.0.1:%d", ports[0])
	p, err := g.Start("minio", "env", "HOME="+g.Dir, "MINIO_ROOT_USER="+Key, "MINIO_ROOT_PASSWORD="+Secret,
		"MINIO_BROWSER=off", "MINIO_UPDATE=off", "MINIO_CALLHOME_ENABLE=off", "minio", "server", "--quiet", "--address", address, g.Dir+"/data")
	check(err)
	t.Cleanup(func() { _ = p.Kill() })
	transport, err := minio.DefaultTransport(false)
	check(err)
	defer transport.CloseIdleConnections()
	client, err := minio.New(address, &minio.Options{Creds: credentials.NewStaticV4(Key, Secret, ""), Transport: transport, MaxRetries: 1})
	check(err)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	check(procs.WaitUntil(ctx, "MinIO", func(ctx context.Context) bool {
		err := client.MakeBucket(ctx, Bucket, minio.MakeBucketOptions{})
		return err == nil || minio.ToErrorResponse(err).Code == minio.BucketAlreadyOwnedByYou
	}, p))
	return "http://" + address
}
