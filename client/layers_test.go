package client_test

import (
	"encoding/json"
	"strings"
	"testing"

	"supercluster/client"
)

func TestWatchLayers(t *testing.T) {
	f := setup(t)
	f.Put("shared", `{"db":{"host":"shared","pool":9007199254740993},"list":[1,2],"debug":true,"log":"text"}`)
	f.Put("regions/dc1", `{"db":{"host":"region"},"debug":null,"log":{"level":"info","unset":null}}`)
	defaults := map[string]any{"db": map[string]any{"host": "localhost", "port": 5432}, "log": map[string]any{"file": "x"}}
	h := must(client.WatchLayers[json.RawMessage](t.Context(), f.client, client.Layers{
		Defaults: defaults, Shared: "shared", Service: "service", Region: "regions/{region}",
	}))(t)
	equal(t, string(h.Get()), `{"db":{"host":"region","pool":9007199254740993,"port":5432},"debug":true,"list":[1,2],"log":{"level":"info"}}`)
	for path, want := range map[string]string{
		"db host": "region", "db pool": "shared", "db port": "defaults", "db": "region", "debug": "shared", "log file": "", "list 0": "",
	} {
		if got := h.Origin(strings.Fields(path)...); got != want {
			t.Errorf("the origin of %q is %q, want %q", path, got, want)
		}
	}

	var seen recorder[string]
	h.OnChange(func(value json.RawMessage) { seen.add(string(value)) })
	f.Put("service", `{"db":{"port":5432}}`) // changes the origin, but not the value
	awaitValue(t, func() string { return h.Origin("db", "port") }, "service")
	f.Put("service", `[1]`)
	awaitError(t, h.Status, client.ErrDecode)
	equal(t, h.Origin("db", "port"), "service")
	f.Delete("config", "shared")
	f.Delete("config", "service")
	awaitValue(t, seen.all, []string{`{"db":{"host":"region","port":5432},"log":{"file":"x","level":"info"}}`})
	equal(t, h.Status().Err, nil)
}

func TestWatchLayers_OnlyDefaults(t *testing.T) {
	f := setup(t)
	h := must(client.WatchLayers[limits](t.Context(), f.client, client.Layers{Defaults: limits{Max: 3}}))(t)
	defer h.Close()
	if h.Get().Max != 3 || h.Origin("max") != "defaults" || h.Status().Err != nil || f.Loads.Load() != 0 {
		t.Errorf("value %v, status %+v, %d requests", h.Get(), h.Status(), f.Loads.Load())
	}
	wantKind(t, errorOf(client.WatchLayers[limits](t.Context(), f.client, client.Layers{Defaults: limits{Max: -1}})), client.ErrDecode)
}

func TestWatchLayers_EmptyLayers(t *testing.T) {
	f := setup(t)
	f.Put("comments", "null")
	f.Put("empty", "\n")
	f.Put("key", `{"max":null}`)
	h := must(client.WatchLayers[limits](t.Context(), f.client, client.Layers{Defaults: limits{Max: 3}, Shared: "comments", Service: "empty", Region: "key"}))(t)
	equal(t, h.Get().Max, 3)
	equal(t, h.Origin("max"), "defaults")
}
