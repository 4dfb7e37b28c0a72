//go:build integration

package server

import (
	"context"
	"net"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// etcdHarness is a real node that also serves the etcd API.
type etcdHarness struct {
	*harness
	// endpoint is the URL of the etcd listener.
	endpoint string
	// stopEtcd stops the listener and waits for it.
	stopEtcd func()
}

// etcdNode starts a region of one node with an etcd listener. Unless a change sets Config.Principal, every
// caller has full access to the namespace default/default.
func etcdNode(t testing.TB, change ...func(*Config)) *etcdHarness {
	t.Helper()
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	h := &etcdHarness{endpoint: "http://" + l.Addr().String()}
	h.harness = realNodeAt(t, h.endpoint, change...)
	if h.cfg.TLS != nil {
		h.endpoint = "https://" + l.Addr().String()
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := h.RunEtcd(ctx, l); err != nil {
			t.Errorf("RunEtcd: %v", err)
		}
	}()
	h.stopEtcd = func() {
		cancel()
		<-done
	}
	t.Cleanup(h.stopEtcd)
	return h
}

// etcdClient returns a client that is closed with the test. Its ActiveConnection serves the generated clients.
func (h *etcdHarness) etcdClient(t testing.TB, change ...func(*clientv3.Config)) *clientv3.Client {
	t.Helper()
	cfg := clientv3.Config{Endpoints: []string{h.endpoint}, DialTimeout: 2 * time.Minute, Logger: zap.NewNop()}
	for _, fn := range change {
		fn(&cfg)
	}
	c, err := clientv3.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() }) // the test may have closed it
	return c
}
