//go:build full

package grpcclients

import (
	"context"
	"strings"
	"testing"
	"time"

	"supercluster/test/testutil/procs"
)

// The last instance of a service leaves for two seconds. Every client finds it again, also by a bootstrap that does not tell it
// to keep what is gone, and also when another server takes over meanwhile, which never knew the service.
func TestRealGRPCClients_AServiceComesBack(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	binary := serverBinary(t)
	today := func(text string) string { return text }
	earlier := func(text string) string { return strings.Replace(text, `"ignore_resource_deletion"`, `"xds_v3"`, 1) }
	tests := []struct {
		name   string
		edit   func(string) string
		server bool // another one takes over
	}{
		{"bootstrap of today", today, false},
		{"bootstrap of earlier", earlier, false},
		{"bootstrap of earlier, another server", earlier, true},
	}
	each(t, func(t *testing.T, command []string) {
		for _, tt := range tests {
			t.Run(tt.name, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), 90*time.Second)
				defer cancel()
				group := newGroup(t)
				r := startRegion(ctx, t, group, binary, "")
				port := backend(t, "b1")
				r.register(ctx, t, "b1", port)
				w := watch(ctx, t, command, writeBootstrap(ctx, t, binary, tt.edit, "--server", r.address))
				w.until("b1", 30*time.Second)
				r.deregister(ctx, t, "b1")
				w.until("failed", 10*time.Second)
				if tt.server {
					if err := r.process.Kill(); err != nil {
						t.Fatal(err)
					}
					r = startRegion(ctx, t, group, binary, r.address)
					err := procs.WaitUntil(ctx, "the client", func(ctx context.Context) bool { return r.proxies(ctx, t) > 0 }, r.process)
					if err != nil {
						t.Fatal(err)
					}
				}
				time.Sleep(2 * time.Second) // the absence is what this is about
				r.register(ctx, t, "b1", port)
				w.until("b1", 15*time.Second)
			})
		}
	})
}
