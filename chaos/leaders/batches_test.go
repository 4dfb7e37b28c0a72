//go:build full

package leaders

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	goclient "supercluster/client"
	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/wait"
)

// A Go client writes through a node of this version in a region of the previous release, and through the older nodes
// once that one is killed. Each write expects the revision of the one before, so a lost or repeated write is a conflict.
func TestBatchesInAMixedRegion(t *testing.T) {
	released, current := binaries(t, "PREVIOUS_SUPERCLUSTER")
	region, err := procs.GroupFor(t).StartRegion(t.Context(), released, 3)
	if err != nil {
		t.Fatal(err)
	}
	region.Servers[0].Stop()
	if err := region.RestartAs(0, current); err != nil {
		t.Fatal(err)
	}
	serves := func(path, text string) bool {
		response, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Get("http://" + region.Listen[0]["http"] + path)
		if err != nil {
			return false
		}
		defer response.Body.Close()
		body, _ := io.ReadAll(response.Body)
		return response.StatusCode == http.StatusOK && strings.Contains(string(body), text)
	}
	wait.For(t, time.Minute, "the upgraded node", func() bool { return serves("/readyz", "") })
	writeThrough := func(servers []string, prefix string, halfway func()) {
		c, err := goclient.New(goclient.Config{Servers: servers, Timeout: time.Minute})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		writeChains(t.Context(), t, c, prefix, halfway)
	}
	writeThrough(region.GRPC[:1], "new", func() {})
	wait.For(t, time.Minute, "a stream of writes in the metrics", func() bool { return serves("/metrics", "BatchService/StreamWrites") })
	writeThrough(region.GRPC, "killed", func() {
		if err := region.Servers[0].Kill(); err != nil {
			t.Error(err)
		}
	})
}

// A batch is in flight when the leader goes, so its writes are proposed again or retried. Each must be applied exactly once.
func TestBatchesOutliveTheLeader(t *testing.T) {
	region, err := procs.GroupFor(t).StartRegion(t.Context(), need.Server(t), 3)
	if err != nil {
		t.Fatal(err)
	}
	for name, end := range map[string]func(*procs.Process){
		"stopped": func(p *procs.Process) { p.Stop() },
		"killed":  func(p *procs.Process) { _ = p.Kill() },
	} {
		leader, err := region.AwaitLeader(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		var writers sync.WaitGroup
		for i := range region.GRPC {
			c, err := goclient.New(goclient.Config{Servers: slices.Concat(region.GRPC[i:], region.GRPC[:i]), Timeout: time.Minute})
			if err != nil {
				t.Fatal(err)
			}
			writers.Go(func() {
				defer c.Close()
				writeChains(t.Context(), t, c, fmt.Sprint(name, i, "/"), func() {
					if i == 0 {
						end(leader)
					}
				})
			})
		}
		writers.Wait()
		if err := region.Restart(slices.Index(region.Servers, leader)); err != nil {
			t.Fatal(err)
		}
	}
}

func writeChains(ctx context.Context, t *testing.T, c *goclient.Client, prefix string, halfway func()) {
	const writers, each = 32, 20
	var written atomic.Int64
	var running sync.WaitGroup
	for i := range writers {
		running.Go(func() {
			var revision uint64
			for n := range each {
				entry := &pb.Config{Name: fmt.Sprint(prefix, i), Value: fmt.Append(nil, n)}
				var err error
				if revision, err = c.PutConfig(ctx, entry, goclient.IfRevision(revision)); err != nil {
					t.Errorf("write %d of %s: %v", n, entry.GetName(), err)
					return
				}
				if written.Add(1) == writers*each/2 {
					halfway()
				}
			}
		})
	}
	running.Wait()
}
