package consul

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/stretchr/testify/require"
)

// regions is a running `supercluster dev --regions 3`, given by its port offset.
type regions int

// startRegions tries other ports if the process exits.
func startRegions(t *testing.T) regions {
	for range 5 {
		r := regions(10000 + rand.N(10000))
		cmd := exec.CommandContext(t.Context(), os.Getenv("SUPERCLUSTER_BINARY"), "dev", "--regions", "3", "--port-offset", fmt.Sprint(r), "--data-dir", t.TempDir())
		cmd.Stderr = t.Output()
		banner, err := cmd.StdoutPipe()
		require.NoError(t, err)
		require.NoError(t, cmd.Start())
		t.Cleanup(func() { _ = cmd.Wait() })
		if _, err := banner.Read(make([]byte, 1)); err == nil {
			return r
		}
	}
	t.Fatal("the regions do not start")
	return 0
}

func (r regions) address(dc, port int) string { return fmt.Sprint("127.0.0.1:", port+int(r)+10*(dc-1)) }

func (r regions) run(t *testing.T, dc int, args ...string) string {
	return output(t, os.Getenv("SUPERCLUSTER_BINARY"), append(args, "--server", r.address(dc, 8502))...)
}

// client returns a client for dc2 that uses the server of a region, with a new token of the tenant shop.
func (r regions) client(t *testing.T, dc int) *api.Client {
	token, file := r.run(t, dc, "token", "create", "app", "-t", "shop"), filepath.Join(t.TempDir(), "binding.yaml")
	require.NoError(t, os.WriteFile(file, []byte("kind: binding\ntenant: shop\nname: app\nroles: [editor]\nsubjects: [{token: app}]"), 0o600))
	r.run(t, dc, "apply", "-f", file)
	c, err := api.NewClient(&api.Config{Address: r.address(dc, 8500), Datacenter: "dc2", Token: token})
	require.NoError(t, err)
	require.Eventually(t, func() bool { _, _, err := c.KV().Get("a", nil); return err == nil }, time.Minute, 100*time.Millisecond)
	return c
}

func TestDatacenters(t *testing.T) {
	t.Parallel()
	r := startRegions(t)
	r.run(t, 2, "tenant", "create", "shop")
	for _, dc := range []int{1, 3} {
		file := filepath.Join(t.TempDir(), "invitation")
		r.run(t, 2, "federation", "invite", "--share", "shop", "--out", file)
		r.run(t, dc, "federation", "join", file)
	}
	clients := []*api.Client{r.client(t, 1), r.client(t, 2), r.client(t, 3)}
	for name, test := range map[string]func(*testing.T, []*api.Client){"Lock": testLock, "Semaphore": testSemaphore, "Catalog": testCatalog} {
		t.Run(name, func(t *testing.T) { test(t, clients) })
	}
}

func testLock(t *testing.T, clients []*api.Client) {
	first, err := clients[0].LockKey("lock")
	require.NoError(t, err)
	lost, err := first.Lock(nil)
	require.NoError(t, err)
	second, err := clients[2].LockKey("lock")
	require.NoError(t, err)
	acquired := make(chan error, 1)
	go func() { _, err := second.Lock(nil); acquired <- err }()

	_, there, err := clients[1].KV().Get("lock", nil)
	require.NoError(t, err)
	wait := 11 * time.Second // longer than a call between regions
	if testing.Short() {
		wait = time.Second
	}
	_, meta, err := clients[0].KV().Get("lock", &api.QueryOptions{WaitIndex: there.LastIndex, WaitTime: wait})
	require.NoError(t, err)
	require.Equal(t, there.LastIndex, meta.LastIndex)
	require.GreaterOrEqual(t, meta.RequestTime, wait)
	select {
	case <-lost:
		t.Fatal("the lock was lost")
	case err := <-acquired:
		t.Fatalf("the second client did not wait: %v", err)
	default:
	}
	require.NoError(t, first.Unlock())
	<-lost
	require.NoError(t, <-acquired)
	require.NoError(t, second.Unlock())
}

func testSemaphore(t *testing.T, clients []*api.Client) {
	var all []*api.Semaphore
	for i, c := range clients {
		s, err := c.SemaphoreOpts(&api.SemaphoreOptions{Prefix: "slots", Limit: 2, SemaphoreTryOnce: i == 2, SemaphoreWaitTime: time.Second})
		require.NoError(t, err)
		held, err := s.Acquire(nil)
		require.NoError(t, err)
		require.Equal(t, i < 2, held != nil)
		all = append(all, s)
	}
	require.NoError(t, all[0].Release())
	held, err := all[2].Acquire(nil)
	require.NoError(t, err)
	require.NotNil(t, held)
	require.NoError(t, all[1].Release())
	require.NoError(t, all[2].Release())
}

func testCatalog(t *testing.T, clients []*api.Client) {
	_, err := clients[0].Catalog().Register(&api.CatalogRegistration{Node: "host", Address: "10.0.0.1", Service: &api.AgentService{Service: "web"}}, nil)
	require.NoError(t, err)
	services, _, err := clients[1].Catalog().Service("web", "", nil)
	require.NoError(t, err)
	require.Len(t, services, 1)
	_, err = clients[2].Catalog().Deregister(&api.CatalogDeregistration{Node: "host", Datacenter: "dc2"}, &api.WriteOptions{Datacenter: "dc3"})
	require.NoError(t, err)
	found, _, _, err := clients[0].Txn().Txn(api.TxnOps{{Node: &api.NodeTxnOp{Verb: api.NodeGet, Node: api.Node{Node: "host"}}}}, nil)
	require.NoError(t, err)
	require.False(t, found)
}
