package client_test

import (
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
	"supercluster/test/testutil/fakeserver"
	"supercluster/test/testutil/testio"
	"supercluster/test/testutil/wait"
)

func cacheIn(dir string) func(*client.Config) {
	return func(c *client.Config) { c.CacheFile = filepath.Join(dir, "cache") }
}

func briefly(c *client.Config) { c.Timeout = 50 * time.Millisecond }

// cacheText returns a file with one target, as the specification shows it.
func cacheText(tenant string, confirmed time.Time) string {
	body := fmt.Sprintf(`{"tenant": %q, "namespace": "default", "targets": [
  {"target": {"kind": "config", "names": ["n"]}, "epoch": "5f0c.1", "revision": "12", "confirmed_unix_ms": %d,
   "entries": [{"name": "n", "revision": "9", "format": "json", "value": "5"}]}]}`, tenant, confirmed.UnixMilli())
	return fmt.Sprintf("supercluster-cache 1 %x\n%s", sha256.Sum256([]byte(body)), body)
}

func cachedFixture(t *testing.T, text string, configure ...func(*client.Config)) (f *fixture, path string) {
	dir := t.TempDir()
	path = filepath.Join(dir, "cache")
	testio.WriteFile(t, path, text)
	return setup(t, append(configure, cacheIn(dir))...), path
}

func TestCache_StartsDuringAnOutage(t *testing.T) {
	f, _ := cachedFixture(t, cacheText("default", time.Now().Add(-time.Hour)))
	f.server.Stop()
	h := watch[int](t, f, "n")
	if s := h.Status(); h.Get() != 5 || !s.FromCache || s.Connected || !s.Exists || s.Revision != 9 || s.Age < time.Hour {
		t.Fatalf("value %d, status %+v", h.Get(), s)
	}
	wantKind(t, h.Status().Err, client.ErrUnavailable)
	f.Put("n", "6")
	f.server.Down.Store(false)
	awaitError(t, h.Status, nil)
	if s := h.Status(); h.Get() != 6 || s.FromCache || !s.Connected || s.Age >= time.Hour {
		t.Errorf("value %d, status %+v", h.Get(), s)
	}
	equal(t, f.LastRequest().GetTargets()[0].GetEpoch(), "")
}

func TestCache_UsedIfTheServerIsSilent(t *testing.T) {
	t.Parallel()
	f, _ := cachedFixture(t, cacheText("default", time.Now()))
	f.server.Silent.Store(true)
	equal(t, watch[int](t, f, "n").Get(), 5)
}

func TestCache_EveryServerIsAskedFirst(t *testing.T) {
	t.Parallel()
	silent := fakeserver.New().Serve(t)
	silent.Silent.Store(true)
	f, _ := cachedFixture(t, cacheText("default", time.Now()), func(c *client.Config) {
		c.Servers = append([]string{silent.Address}, c.Servers...)
	})
	f.Put("n", "6")
	equal(t, watch[int](t, f, "n").Get(), 6)
}

func TestCache_NotUsedAfterARejection(t *testing.T) {
	text := cacheText("default", time.Now())
	f, _ := cachedFixture(t, text)
	wantKind(t, errorOf(client.Watch[int](t.Context(), f.client, "n")), client.ErrNotFound)
	f.Deny("n", true)
	wantKind(t, errorOf(client.Watch[int](t.Context(), f.client, "n")), client.ErrDenied)
	f.server.Token.Store(new("secret"))
	wantKind(t, errorOf(client.Watch[int](t.Context(), f.client, "n")), client.ErrUnauthenticated)
	f, _ = cachedFixture(t, text, func(c *client.Config) { c.TLS = &tls.Config{} })
	wantKind(t, errorOf(client.Watch[int](t.Context(), f.client, "n")), client.ErrUnauthenticated)
}

func TestCache_KeepsTheLastDecodableValues(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "new")
	f := setup(t, cacheIn(dir))
	for _, name := range []string{"n", "closed", "p/a", "p/gone"} {
		f.Put(name, "1")
	}
	f.Put("layer", `{"max":1}`)
	f.Commit("service", fakeserver.JSON("web", `{"protocol":"http"}`))
	open := func(f *fixture) (statuses []func() client.Status, values func() string) {
		h := watch[int](t, f, "n")
		p := must(client.WatchPrefix[int](t.Context(), f.client, "p/"))(t)
		l := must(client.WatchLayers[limits](t.Context(), f.client, client.Layers{Shared: "layer"}))(t)
		s := must(f.client.Lookup(t.Context(), "web"))(t)
		return []func() client.Status{h.Status, p.Status, l.Status}, func() string { return fmt.Sprintln(h.Get(), p.All(), l.Get(), s.Protocol) }
	}
	watch[int](t, f, "closed").Close()
	statuses, values := open(f)
	f.Put("n", "2")
	f.Delete("config", "p/gone")
	const want = "2 map[p/a:1] {1} http\n"
	awaitValue(t, values, want)
	f.Commit("config", fakeserver.JSON("n", `"x"`), fakeserver.JSON("p/a", `"x"`), fakeserver.JSON("layer", `{"max":-1}`))
	for _, status := range statuses {
		awaitError(t, status, client.ErrDecode)
	}
	equal(t, f.client.Close(), nil)
	equal(t, must(os.Stat(filepath.Join(dir, "cache")))(t).Mode(), 0o600)

	// A process that fails on the bad values must not remove the good ones.
	f = f.another(t, cacheIn(dir))
	wantKind(t, errorOf(client.Watch[int](t.Context(), f.client, "n")), client.ErrDecode)
	equal(t, must(client.WatchPrefix[int](t.Context(), f.client, "p/"))(t).Len(), 0)
	equal(t, f.client.Close(), nil)

	f = f.another(t, cacheIn(dir), servers(down))
	_, values = open(f)
	equal(t, values(), want)
	equal(t, watch[int](t, f, "closed").Get(), 1)
}

func TestCache_WrittenWhileRunningAndExpires(t *testing.T) {
	t.Parallel()
	f, path := cachedFixture(t, cacheText("default", time.Now().Add(-31*24*time.Hour)))
	watch[string](t, f, "other", client.Default(""))
	f.Put("other", `"changed"`)
	read := func() string { return string(must(os.ReadFile(path))(t)) }
	wait.For(t, time.Minute, "the write", func() bool { return strings.Contains(read(), "changed") })
	if strings.Contains(read(), `"n"`) {
		t.Errorf("the file keeps a target after 30 days: %s", read())
	}
}

func TestCache_DamagedFileIsIgnoredAndReplaced(t *testing.T) {
	good := cacheText("default", time.Now())
	damaged := []string{"", "{}", strings.ReplaceAll(good, "\n", "\r\n")}
	random := rand.New(rand.NewPCG(1, 2))
	for range 4 {
		flipped := []byte(good)
		flipped[random.IntN(len(good))] ^= 1 << random.IntN(8)
		damaged = append(damaged, string(flipped), good[:random.IntN(len(good))])
	}
	for _, text := range damaged {
		f, _ := cachedFixture(t, text, servers(down), briefly)
		wantKind(t, errorOf(client.Watch[int](t.Context(), f.client, "n")), client.ErrUnavailable)
		f.awaitReport(t, client.ErrCache)
	}
	f, path := cachedFixture(t, "damaged")
	f.Put("n", "7")
	equal(t, watch[int](t, f, "n").Get(), 7)
	equal(t, f.client.Close(), nil)
	equal(t, watch[int](t, f.another(t, cacheIn(filepath.Dir(path)), servers(down)), "n").Get(), 7)
}

func TestCache_PathIsNotAFile(t *testing.T) {
	dir := t.TempDir()
	f := setup(t, func(c *client.Config) { c.CacheFile = dir })
	equal(t, watch[int](t, f, "n", client.Default(1)).Get(), 1)
	f.awaitReport(t, client.ErrCache)
	wantKind(t, f.client.Close(), client.ErrCache)
}

func TestCache_EntryWithoutAJSONFormStaysAnError(t *testing.T) {
	dir := t.TempDir()
	f := setup(t, cacheIn(dir))
	h := watch[int](t, f, "n", client.Default(1))
	f.Commit("config", &pb.TargetEntry{Name: "n", Format: "json", Error: "it contains NaN"})
	awaitError(t, h.Status, client.ErrDecode)
	equal(t, f.client.Close(), nil)
	f = f.another(t, cacheIn(dir), servers(down))
	wantKind(t, errorOf(client.Watch[int](t.Context(), f.client, "n", client.Default(1))), client.ErrDecode)
}

func TestCache_OfAnotherTenantIsLeftAlone(t *testing.T) {
	text := cacheText("other", time.Now())
	var reported recorder[error]
	f, path := cachedFixture(t, text, func(c *client.Config) { c.OnError = reported.add })
	watch[int](t, f, "n", client.Default(1))
	wait.For(t, time.Minute, "the report", func() bool { return len(reported.all()) > 0 })
	wantKind(t, reported.all()[0], client.ErrCache)
	equal(t, f.client.Close(), nil)
	equal(t, string(must(os.ReadFile(path))(t)), text)
	wantKind(t, errorOf(client.Watch[int](t.Context(), f.another(t, cacheIn(filepath.Dir(path)), servers(down), briefly).client, "n")), client.ErrUnavailable)
}
