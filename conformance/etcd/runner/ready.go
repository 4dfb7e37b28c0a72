package runner

import (
	"context"
	"fmt"
	"net/http"
	"os/exec"
	"strconv"

	"go.etcd.io/etcd/tests/v3/framework/config"

	"supercluster/test/testutil/procs"
)

// await waits until the node is ready and its etcd listener is healthy.
func (n *node) await(ctx context.Context) error {
	web := &http.Client{Transport: &http.Transport{TLSClientConfig: n.region.TLS()}}
	defer web.CloseIdleConnections()
	ok := func(ctx context.Context, url string) bool {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
		if err != nil {
			return false
		}
		resp, err := web.Do(req)
		return err == nil && resp.Body.Close() == nil && resp.StatusCode == http.StatusOK
	}
	readyz := n.url("http") + "/readyz"
	return procs.WaitUntil(ctx, "node "+n.process().Name, func(ctx context.Context) bool { return ok(ctx, readyz) }, n.process())
}

// prepare applies the quota of a test to the tenant.
func (r *region) prepare(ctx context.Context, cfg config.ClusterConfig) error {
	if cfg.QuotaBackendBytes == 0 {
		return nil
	}
	quota := strconv.FormatInt(cfg.QuotaBackendBytes, 10)
	out, err := exec.CommandContext(ctx, r.binary, "tenant", "quota", "default", "--max-bytes", quota, "--server", r.GRPC[0]).CombinedOutput()
	if err != nil {
		return fmt.Errorf("set the quota: %w: %s", err, out)
	}
	return nil
}
