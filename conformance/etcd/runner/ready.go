package runner

import (
	"context"
	"net/http"
	"strconv"
	"strings"

	"go.etcd.io/etcd/tests/v3/framework/config"

	"supercluster/test/testutil/procs"
)

// await waits until the node is ready and its etcd listener is healthy.
func (n *node) await(ctx context.Context) error {
	web := &http.Client{Transport: &http.Transport{TLSClientConfig: n.region.tls.Clone()}}
	defer web.CloseIdleConnections()
	ok := func(ctx context.Context, url string) bool {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
		if err != nil {
			return false
		}
		resp, err := web.Do(req)
		return err == nil && resp.Body.Close() == nil && resp.StatusCode == http.StatusOK
	}
	readyz := strings.Replace(n.endpoint(), n.address["etcd"], n.address["http"], 1) + "/readyz"
	return procs.WaitUntil(ctx, "node "+n.name, func(ctx context.Context) bool { return ok(ctx, readyz) }, n.process)
}

// prepare applies the quota of a test to the tenant.
func (r *region) prepare(ctx context.Context, cfg config.ClusterConfig) error {
	if cfg.QuotaBackendBytes == 0 {
		return nil
	}
	return r.command(ctx, "tenant", "quota", "default", "--max-bytes", strconv.FormatInt(cfg.QuotaBackendBytes, 10), "--server", r.nodes[0].address["grpc"])
}
