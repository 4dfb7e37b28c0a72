package programs

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

const (
	counterName = "counter"
	counterList = configMaps + "?fieldSelector=metadata.name%3D" + counterName
)

// counter is a ConfigMap that one client increments and another watches.
type counter struct {
	*apiServer
	written, seen atomic.Int64
}

func valueOf(r resource) int64 {
	n, _ := strconv.ParseInt(r.Data["value"], 10, 64) // a wrong value fails the comparisons
	return n
}

// testOutage writes and watches while the leader is killed, and lets an event expire under the next leader.
func (k *apiServer) testOutage(outage int) {
	c := &counter{apiServer: k}
	ctx, cancel := context.WithCancel(k.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer cancel()
	clients.Go(func() { c.write(ctx) })
	clients.Go(func() { c.follow(ctx) })
	c.awaitProgress()
	k.loseLeader()

	name, created := fmt.Sprint("outage-", outage), time.Now()
	k.eventually("an event", func(ctx context.Context) error {
		_, err := k.call(ctx, http.MethodPost, events, object{"metadata": object{"name": name}, "involvedObject": object{"namespace": "shop"}})
		if hasStatus(err, http.StatusConflict) == nil { // an earlier attempt succeeded
			return nil
		}
		return err
	})
	c.awaitProgress()
	k.awaitStatus(http.StatusNotFound, events+"/"+name)
	if age := time.Since(created); age < eventTTL {
		k.Fatalf("the event expired after %v", age)
	}
}

func (c *counter) awaitProgress() {
	c.Helper()
	target := c.written.Load() + 5
	c.eventually("the watch", func(context.Context) error { return same(min(c.seen.Load(), c.written.Load(), target), target) })
}

// write checks that no acknowledged update is lost. Errors are expected during an election.
func (c *counter) write(ctx context.Context) {
	const path = configMaps + "/" + counterName
	for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
		current, err := c.call(ctx, http.MethodGet, path, nil)
		if err != nil {
			continue
		}
		if valueOf(current) < c.written.Load() {
			c.Errorf("read %d after %d was written", valueOf(current), c.written.Load())
		}
		next := valueOf(current) + 1
		if _, err := c.call(ctx, http.MethodPut, path, configMap(counterName, current.Metadata.ResourceVersion, fmt.Sprint(next))); err == nil {
			c.written.Store(next)
		}
	}
}

// follow lists and watches as an informer does, and checks that every update arrives once and in order.
func (c *counter) follow(ctx context.Context) {
	for version := ""; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
		if version == "" {
			list, err := c.call(ctx, http.MethodGet, counterList, nil)
			if err != nil {
				continue
			}
			if len(list.Items) != 1 || valueOf(list.Items[0]) < c.seen.Load() {
				c.Errorf("listed %v after the watch saw %d", list.Items, c.seen.Load())
				return
			}
			version = list.Metadata.ResourceVersion
			c.seen.Store(valueOf(list.Items[0]))
		}
		err := c.watch(ctx, counterList+"&resourceVersion="+version, func(e watchEvent) bool {
			if previous := c.seen.Swap(valueOf(e.Object)); e.Type != "MODIFIED" || valueOf(e.Object) != previous+1 {
				c.Errorf("the watch sent %s %d after %d", e.Type, valueOf(e.Object), previous)
			}
			version = e.Object.Metadata.ResourceVersion
			return true
		})
		if hasStatus(err, http.StatusGone) == nil {
			c.checkCompacted(ctx, version)
			version = ""
		}
	}
}

// checkCompacted checks that a version is gone only because the API server compacted it, or because its cache started over.
func (c *counter) checkCompacted(ctx context.Context, version string) {
	res, err := c.etcd.Get(ctx, "compact_rev_key")
	if c.cached || err != nil {
		return
	}
	var floor int64
	for _, kv := range res.Kvs {
		floor, _ = strconv.ParseInt(string(kv.Value), 10, 64)
	}
	if gone, _ := strconv.ParseInt(version, 10, 64); gone >= floor {
		c.Errorf("version %d is gone, but the API server compacted only up to %d", gone, floor)
	}
}
