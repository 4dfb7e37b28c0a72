package programs

import (
	"context"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"supercluster/test/testutil/wait"
)

// The tenants of the two Kubernetes clusters. Both store the same keys.
const (
	cachedCluster   = "cached"
	uncachedCluster = "uncached"
)

const (
	eventTTL   = 3 * time.Second
	configMaps = "/api/v1/namespaces/shop/configmaps"
	events     = "/api/v1/namespaces/shop/events"
	widgets    = "/apis/example.com/v1/namespaces/shop/widgets"
)

func testKubernetes(s *session) {
	k := startAPIServer(s, s.tenant == cachedCluster)
	k.must(http.MethodPost, "/api/v1/namespaces", object{"metadata": object{"name": "shop"}})
	first := k.must(http.MethodPost, configMaps, configMap("only-"+s.tenant, "", "")).Metadata.ResourceVersion
	k.testConflicts()
	token := k.testPages()
	k.testWatch()
	k.testCustomResources()
	if k.cached {
		k.testConsistentCache()
	}
	k.must(http.MethodPost, configMaps, configMap(counterName, "", "0"))
	for outage := range outageCount() {
		k.testOutage(outage)
	}
	k.eventually("readiness", k.ready)
	k.testIsolation()
	k.testCompaction(first, token)
}

func configMap(name, version, value string) object {
	return object{"metadata": object{"name": name, "resourceVersion": version}, "data": object{"value": value}}
}

// repeat runs a step again if the history that it reads is compacted meanwhile, which takes a stall of several seconds.
func (k *apiServer) repeat(what string, step func(context.Context) error) {
	k.Helper()
	k.eventually(what, func(ctx context.Context) error {
		err := step(ctx)
		if err != nil && hasStatus(err, http.StatusGone) != nil {
			return wait.Stop(err)
		}
		return err
	})
}

func (k *apiServer) testConflicts() {
	const path = configMaps + "/contested"
	stale := k.must(http.MethodPost, configMaps, configMap("contested", "", "old")).Metadata.ResourceVersion
	k.mustFail(http.StatusConflict, http.MethodPost, configMaps, configMap("contested", "", "again"))
	const writers = 8
	results, ctx := make(chan error, writers), k.ctx()
	for i := range writers {
		go func() {
			_, err := k.call(ctx, http.MethodPut, path, configMap("contested", stale, fmt.Sprint(i)))
			results <- err
		}()
	}
	winners := 0
	for range writers {
		if err := <-results; err == nil {
			winners++
		} else {
			k.Must(hasStatus(err, http.StatusConflict))
		}
	}
	k.Must(same(winners, 1))
	k.mustFail(http.StatusConflict, http.MethodDelete, path, object{"preconditions": object{"resourceVersion": stale}})
	k.must(http.MethodDelete, path, nil)
	k.mustFail(http.StatusNotFound, http.MethodGet, path, nil)
}

// testPages checks that all pages show the revision of the first one, and count the rest of the list. It returns a continue token.
func (k *apiServer) testPages() (token string) {
	const path = "/api/v1/namespaces/paged/configmaps"
	count, limit := 1100, 500
	if testing.Short() {
		count, limit = 25, 10
	}
	name := func(i int) string { return fmt.Sprintf("item-%04d", i) }
	k.must(http.MethodPost, "/api/v1/namespaces", object{"metadata": object{"name": "paged"}})
	for i := range count {
		k.must(http.MethodPost, path, configMap(name(i), "", "listed"))
	}
	k.repeat("a paged list", func(ctx context.Context) error {
		k.must(http.MethodPut, path+"/"+name(count-1), configMap(name(count-1), "", "listed"))
		for seen, next := 0, ""; seen < count; {
			page, err := k.call(ctx, http.MethodGet, fmt.Sprintf("%s?limit=%d&continue=%s", path, limit, next), nil)
			if err != nil {
				return err
			}
			k.Must(same(len(page.Items), min(limit, count-seen)))
			for _, item := range page.Items {
				k.Must(same(item.Metadata.Name+" "+item.Data["value"], name(seen)+" listed"))
				seen++
			}
			k.Must(same(page.Metadata.RemainingItemCount, count-seen))
			if next = page.Metadata.Continue; next != "" {
				token = next
			}
			k.must(http.MethodPut, path+"/"+name(count-1), configMap(name(count-1), "", "too late"))
		}
		return nil
	})
	return token
}

func (k *apiServer) testWatch() {
	k.repeat("a watch of past changes", func(ctx context.Context) error {
		from := k.must(http.MethodGet, configMaps, nil).Metadata.ResourceVersion
		k.must(http.MethodPost, configMaps, configMap("watched", "", "1"))
		k.must(http.MethodPut, configMaps+"/watched", configMap("watched", "", "2"))
		k.must(http.MethodDelete, configMaps+"/watched", nil)
		var seen []string
		if err := k.watch(ctx, configMaps+"?resourceVersion="+from, func(e watchEvent) bool {
			seen = append(seen, e.Type+" "+e.Object.Data["value"])
			return e.Type != "DELETED"
		}); err != nil {
			return err
		}
		return same(strings.Join(seen, ", "), "ADDED 1, MODIFIED 2, DELETED 2")
	})
}

func (k *apiServer) testCustomResources() {
	k.must(http.MethodPost, "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", object{
		"metadata": object{"name": "widgets.example.com"},
		"spec": object{
			"group": "example.com", "scope": "Namespaced", "names": object{"plural": "widgets", "kind": "Widget"},
			"versions": []object{{
				"name": "v1", "served": true, "storage": true,
				"schema": object{"openAPIV3Schema": object{"type": "object", "x-kubernetes-preserve-unknown-fields": true}},
			}},
		},
	})
	k.eventually("the custom resource", func(ctx context.Context) error {
		_, err := k.call(ctx, http.MethodGet, widgets, nil)
		return err
	})
	widget := func(name string, size int) object {
		w := configMap(name, "", strings.Repeat("x", size))
		w["apiVersion"], w["kind"] = "example.com/v1", "Widget"
		return w
	}
	k.must(http.MethodPost, widgets, widget("large", 1_400_000))
	if _, err := k.call(k.ctx(), http.MethodPost, widgets, widget("too-large", 1_800_000)); err == nil ||
		!strings.Contains(err.Error(), rpctypes.ErrRequestTooLarge.Error()) {
		k.Fatalf("an object of 1.8 MB: %v", err)
	}
	list := k.must(http.MethodGet, widgets, nil)
	k.Must(same(len(list.Items), 1))
	k.Must(same(len(list.Items[0].Data["value"]), 1_400_000))
}

// testConsistentCache checks the features that the API server uses only if the store answers progress requests. Secrets do not
// change, so only a progress notification can bring their cache up to date.
func (k *apiServer) testConsistentCache() {
	served := regexp.MustCompile(`(?m)^apiserver_watch_cache_consistent_read_total\{fallback="false".*resource="secrets".*success="true"\} [1-9]`)
	k.eventually("a consistent list from the cache", func(ctx context.Context) error {
		k.put("unrelated", "")
		k.must(http.MethodGet, "/api/v1/secrets", nil)
		metrics, err := k.text(ctx, http.MethodGet, "/metrics", nil)
		k.Must(err)
		return same(served.Match(metrics), true)
	})
	k.put("unrelated", "")
	const streamingList = "/api/v1/secrets?sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true"
	k.Must(k.watch(k.ctx(), streamingList, func(e watchEvent) bool {
		return e.Object.Metadata.Annotations["k8s.io/initial-events-end"] == ""
	}))
}

// testIsolation runs after an outage, when the other cluster has created its objects.
func (k *apiServer) testIsolation() {
	var names []string
	for _, item := range k.must(http.MethodGet, configMaps, nil).Items {
		names = append(names, item.Metadata.Name)
	}
	k.Must(same(strings.Join(names, " "), counterName+" only-"+k.tenant))
	keys := k.run(k.region.command(k.ctx(), k.Group.Dir, "kv", "list", "-t", k.tenant, "/registry/configmaps/shop/only-"))
	if strings.Count(keys, "only-") != 1 || !strings.Contains(keys, "only-"+k.tenant) {
		k.Fatalf("the keys of the tenant:\n%s", keys)
	}
	if res, err := k.connect("unbound").Get(k.ctx(), "/registry/namespaces/shop"); err == nil {
		k.Fatalf("a certificate without a binding read %v", res.Kvs)
	}
}

// testCompaction waits until the API server has compacted a resource version and the revision of a continue token.
func (k *apiServer) testCompaction(version, token string) {
	k.awaitStatus(http.StatusGone, configMaps+"?resourceVersionMatch=Exact&limit=1&resourceVersion="+version)
	k.awaitStatus(http.StatusGone, "/api/v1/namespaces/paged/configmaps?limit=1&continue="+token)
	if !k.cached { // the cache has a history of its own
		err := k.watch(k.ctx(), configMaps+"?resourceVersion="+version, func(watchEvent) bool { return false })
		k.Must(hasStatus(err, http.StatusGone))
	}
	k.must(http.MethodGet, configMaps+"/only-"+k.tenant, nil)
}
