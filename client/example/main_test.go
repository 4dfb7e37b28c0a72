//go:build integration

package main

import (
	"bufio"
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/wait"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func startServer(t *testing.T) (address string) {
	binary := os.Getenv("SUPERCLUSTER_BINARY")
	if binary == "" {
		binary = filepath.Join(t.TempDir(), "supercluster")
		if out, err := exec.Command("go", "build", "-o", binary, "../../cmd/supercluster").CombinedOutput(); err != nil {
			t.Fatalf("build the server: %v: %s", err, out)
		}
	}
	group := procs.GroupFor(t)
	region, err := group.StartRegion(t.Context(), binary, 1)
	check(t, err)
	return region.Leader
}

func TestWithARealServer(t *testing.T) {
	address := startServer(t)
	c, err := client.New(client.Config{Servers: []string{address}})
	check(t, err)
	defer c.Close()
	t.Run("example", func(t *testing.T) { testExample(t, c) })
	t.Run("config methods", func(t *testing.T) { testConfigMethods(t, c) })
	t.Run("layers", func(t *testing.T) { testLayers(t, c) })
}

func put(t *testing.T, c *client.Client, name string, format pb.Format, value string) {
	t.Helper()
	_, err := c.PutConfig(t.Context(), &pb.Config{Name: name, Format: format, Value: []byte(value)})
	check(t, err)
}

func testExample(t *testing.T, c *client.Client) {
	put(t, c, "shop/limits", pb.Format_FORMAT_YAML, "max: 5\n")
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	reader, writer := io.Pipe()
	defer reader.Close()
	go func() { writer.CloseWithError(run(ctx, []string{c.Server()}, writer)) }()
	lines := bufio.NewScanner(reader)
	expect := func(want string) {
		t.Helper()
		if !lines.Scan() || !strings.Contains(lines.Text(), want) {
			t.Fatalf("the example printed %q, want %q; error %v", lines.Text(), want, lines.Err())
		}
	}
	expect("max=5 checkout=false")
	put(t, c, "shop/limits", pb.Format_FORMAT_TOML, "max = 6\n")
	expect("max is now 6")
	put(t, c, "shop/limits", pb.Format_FORMAT_JSON, `{"max": -1}`)
	expect("max must be positive")
	_, err := c.DeleteConfig(t.Context(), "shop/limits")
	check(t, err)
	expect("max is now 10")

	stop()
	if lines.Scan() || lines.Err() != nil {
		t.Fatalf("the example ended with %q and the error %v", lines.Text(), lines.Err())
	}
	wait.For(t, time.Minute, "the deregistration", func() bool {
		shop, err := c.Lookup(t.Context(), "shop")
		return err == nil && len(shop.Endpoints) == 0
	})
}

func testConfigMethods(t *testing.T, c *client.Client) {
	ctx := t.Context()
	revision, err := c.PutJSON(ctx, "n", 1, client.IfRevision(0), client.Message("first"))
	check(t, err)
	if entry, err := c.GetConfig(ctx, "n"); string(entry.GetValue()) != "1" || entry.GetMessage() != "first" {
		t.Errorf("entry %v, error %v", entry, err)
	}
	if _, err := c.PutJSON(ctx, "n", 2, client.IfRevision(0)); !errors.Is(err, client.ErrExists) {
		t.Errorf("creating the entry again: %v", err)
	}
	if _, err := c.DeleteConfig(ctx, "n", client.IfRevision(revision+1)); !errors.Is(err, client.ErrConflict) {
		t.Errorf("deleting another revision: %v", err)
	}
	_, err = c.DeleteConfig(ctx, "n", client.IfRevision(revision))
	check(t, err)
	if _, err := c.GetConfig(ctx, "n"); !errors.Is(err, client.ErrNotFound) {
		t.Errorf("reading the deleted entry: %v", err)
	}
}

func testLayers(t *testing.T, c *client.Client) {
	put(t, c, "shared", pb.Format_FORMAT_YAML, "max: 2 # comment\n")
	h, err := client.WatchLayers[Limits](t.Context(), c, client.Layers{Defaults: Limits{Max: 1}, Shared: "shared", Region: "regions/{region}"})
	check(t, err)
	raw, err := client.Watch[string](t.Context(), c, "shared", client.Raw())
	check(t, err)
	if h.Get().Max != 2 || h.Origin("max") != "shared" || raw.Get() != "max: 2 # comment\n" {
		t.Errorf("value %v from %q, stored as %q", h.Get(), h.Origin("max"), raw.Get())
	}
	put(t, c, "regions/dc1", pb.Format_FORMAT_TOML, "max = 3\n")
	wait.For(t, time.Minute, "the region layer", func() bool { return h.Get().Max == 3 && h.Origin("max") == "region" })
}
