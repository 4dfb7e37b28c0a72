package data_test

import (
	"context"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"supercluster/agent/data"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
	"supercluster/test/testutil/fakeserver"
)

func TestFromClient_UndecodableRecords(t *testing.T) {
	region := fakeserver.New()
	region.Commit("flag", fakeserver.JSON("bad", `{"name":"bad"}`),
		fakeserver.JSON("good", `{"name":"good","variants":{"on":true},"default_variant":"on"}`))
	region.Commit("config", &pb.TargetEntry{Name: "p/nan", Format: "json", Error: "it contains NaN"})
	server, cache := region.Serve(t), filepath.Join(t.TempDir(), "cache")
	for _, from := range []string{"the server", "the cache file"} {
		c, err := client.New(client.Config{Servers: []string{server.Address}, CacheFile: cache})
		if err != nil {
			t.Fatal(err)
		}
		for _, tc := range []struct {
			key   data.Key
			fails bool
		}{
			{data.Key{Kind: data.Flag, Name: "good"}, false},
			{data.Key{Kind: data.Flag, Name: "missing"}, false},
			{data.Key{Kind: data.Flag, Name: "bad"}, true},
			{data.Key{Kind: data.Prefix, Name: "p/"}, true},
		} {
			store := data.NewStore(data.FromClient(c, func(client.Status) {}))
			if from == "the cache file" && tc.key.Kind == data.Prefix {
				// It was never usable, so it is not in the file, and the load waits for a server.
				ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
				_, err := store.Get(ctx, tc.key)
				if cancel(); err == nil || !client.Temporary(err) {
					t.Errorf("%s from %s: error %v", tc.key.Name, from, err)
				}
				continue
			}
			if _, err := store.Get(t.Context(), tc.key); (err != nil) != tc.fails || tc.fails && !strings.Contains(err.Error(), tc.key.Name) {
				t.Errorf("%s from %s: error %v", tc.key.Name, from, err)
			}
		}
		if err := c.Close(); err != nil {
			t.Fatal(err)
		}
		server.Stop()
	}
}
