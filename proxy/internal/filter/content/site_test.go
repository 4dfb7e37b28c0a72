package content

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"supercluster/proxy/internal/filter"
	"supercluster/proxy/internal/message"
	"supercluster/test/testutil/must"
)

const notFound, forbidden = "404 not found", "403 forbidden"

func files(s *Set, root, settings, more string) filter.Next {
	return route(s, fmt.Sprintf(`files{settings{root:%q index:"index.html" %s} %s}`, root, settings, more), nil)
}

// requireNoLeak fails a test that leaves files open.
func requireNoLeak(t *testing.T) {
	count := func() int {
		dir := must.Value(os.Open("/dev/fd"))
		defer dir.Close()
		return len(must.Value(dir.Readdirnames(0)))
	}
	before, percent := count(), debug.SetGCPercent(-1) // the garbage collector would close them
	t.Cleanup(func() {
		if after := count(); after > before {
			t.Errorf("%d files are still open", after-before)
		}
		debug.SetGCPercent(percent)
	})
}

func TestFiles_StayInTheAllowedDirectories(t *testing.T) {
	dir := tree(t, "www/site/a", "www/site/%@.exe", "www/site/test-index.html", "www/site/d/a", "www/sibling", "www-private/key", "other/b")
	root := dir + "/www/site"
	for link, target := range map[string]string{
		"absolute": root + "/a", "across": "../../other/b", "out": "../../www-private", "key": dir + "/www-private/key", "chain": "key",
		"loop": "loop", "dangling": "none", "device": os.DevNull, "d/index.html": "../key", "s.html": "key", "../../alias": "other",
	} {
		must.Value(0, os.Symlink(target, filepath.Join(root, link)))
	}
	must.Value(0, syscall.Mkfifo(root+"/pipe", 0o600))
	requireNoLeak(t)
	s := newSet(dir+"/www", dir+"/alias", os.DevNull)
	for want, paths := range map[string]string{
		"200 www/site/a": "/a /%61 /absolute", "200 other/b": "/across", "200 www/site/%@.exe": "/%25@.exe", "200 www/site/test-index.html": "/test-index.html",
		forbidden: "/out /out/ /out/key /key /chain /pipe /device /d/",
		notFound: `/../sibling /%2e%2e/sibling /..%2fsibling /..\sibling /./a //a //d /d%2Fa /a%00 /a% /a%0a /a/ /a/b/c /loop /dangling /s /%ff ` +
			"/d/..%2F%5cother.test%2F%3f%2F..%2F.. /" + strings.Repeat("a", 300) + " " + strings.Repeat("/a", 5000),
	} {
		for path := range strings.FieldsSeq(paths) {
			expect(t, files(s, root, "", `suffixes{text:".html"}`), get(path, ""), want)
		}
	}
	for _, name := range []string{"/key", "/pipe", "/device", "/d", "/../../www-private/key"} {
		expect(t, files(s, root, fmt.Sprintf("file:%q", name), ""), get("/", ""), forbidden)
		expect(t, files(s, root, fmt.Sprintf("fallback:%q", name), ""), get("/none", ""), forbidden)
		fail := func(r *message.Request) *message.Response { return r.Reply(503, "original") }
		expect(t, route(s, fmt.Sprintf("error_pages{statuses:503 file:%q}", root+name), fail), get("/", ""), "503 original")
	}
	expect(t, files(newSet(), root, "", ""), get("/a", ""), forbidden)
	must.Value(0, must.Value(openBelow(root, "a")).Close())
	if _, err := openBelow(root, "out/key"); err == nil {
		t.Error("openBelow has left its directory")
	}
}

func TestFiles_ReplacedDuringTheLookup(t *testing.T) {
	dir := tree(t, "www/a", "secret")
	next, serve := dir+"/www/next", files(newSet(dir+"/www"), dir+"/www", "", "")
	var done atomic.Bool
	var replacing sync.WaitGroup
	defer replacing.Wait()
	replacing.Go(func() {
		defer done.Store(true)
		for n := range 4000 {
			switch n % 4 {
			case 1:
				must.Value(0, os.Symlink("../secret", next))
			case 3:
				must.Value(0, syscall.Mkfifo(next, 0o600))
			default:
				must.Value(0, os.Link(dir+"/www/a", next))
			}
			must.Value(0, os.Rename(next, dir+"/www/b"))
		}
	})
	for !done.Load() {
		if got := read(serve(get("/b", ""))); strings.HasPrefix(got, "200") && got != "200 www/a" {
			t.Fatalf("got %q", got)
		}
	}
}

func TestFiles_RequireTheStoredSpelling(t *testing.T) {
	dir, listing := tree(t, "private/index.html", "a.html", "я/a", "ю", "b"), tree(t, "private/index.html", "a.html", "я/a", "ю", "b")
	for alias, name := range map[string]string{"Private": "private", "A.html": "a.html", "Я": "я", "я/A": "a", "Ю": "ю"} {
		if err := os.Symlink(name, dir+"/"+alias); !errors.Is(err, os.ErrExist) { // the file system may itself ignore case
			must.Value(0, err)
		}
	}
	requireNoLeak(t)
	s := newSet(dir)
	s.disk.findEntry = func(in, name string) error { return findEntry(listing+strings.TrimPrefix(in, dir), name) }
	for want, paths := range map[string]string{
		"200 private/index.html": "/private/ /private/index", "200 a.html": "/a /a.html", "200 я/a": "/я/a", "200 ю": "/ю", "200 b": "/b",
		notFound: "/Private /Private/ /Private/index /Private/index.html /A /A.html /Я/a /я/A /Ю",
	} {
		for path := range strings.FieldsSeq(paths) {
			expect(t, files(s, dir, "", `suffixes{text:".html"}`), get(path, ""), want)
		}
	}
}

func TestFiles_GuardsAndSuffixes(t *testing.T) {
	dir := tree(t, "w.html", "w/a.html", "w/a/index.html", "w/admin.html", "w/t/index.html", "w/t/u/v/index.html", "w/d/index.html", "w/a@b")
	requireNoLeak(t)
	serve := files(newSet(dir), dir+"/w", "", `strip_prefix:"/p/" one_spelling:true suffixes{text:".html" guarded:"/p/admin."}
		guarded_index:["/p/t/*/index.html", "/p/d/index.html"]`)
	for path, want := range map[string]string{
		"/p": "301", "/p/a": "200 w/a.html", "/p/a/": "200 w/a/index.html", "/p/admin": notFound, "/pa": notFound, "/p.html": notFound,
		"/p/t/": "200 w/t/index.html", "/p/t/u/v/": forbidden, "/p/d/": forbidden, "/p/a%40b": "301", "/p/a@b": "200 w/a@b",
	} {
		expect(t, serve, get(path, ""), want)
	}
	for headers, want := range map[string]string{
		"if-none-match: *": "304", `if-match: "`: "412", "range: bytes=-0": "416", "range: bytes=3-1": "416", "range: bytes=-99": "206 w/a@b",
		"range: bytes=-": "200 w/a@b", "range: bytes=--1": "200 w/a@b", "if-unmodified-since: Sunday, 06-Nov-94 08:49:37 GMT": "412",
	} {
		expect(t, serve, get("/p/a@b", headers), want)
	}
}

func TestFiles_StreamWithConstantMemory(t *testing.T) {
	const size, part = 5 << 30, 32 << 20
	dir := tree(t, "large")
	must.Value(0, os.Truncate(dir+"/large", size))
	serve := files(newSet(dir), dir, "", "")
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	res, total := serve(get("/large", fmt.Sprint("range: bytes=-", part))), 0
	defer res.Close()
	for err := error(nil); err == nil; {
		var piece []byte
		piece, err = res.Body.Next()
		total += len(piece)
	}
	if runtime.ReadMemStats(&after); total != part || after.TotalAlloc-before.TotalAlloc > 1<<20 {
		t.Errorf("%d bytes were sent and %d allocated", total, after.TotalAlloc-before.TotalAlloc)
	}
	cut := serve(get("/large", ""))
	must.Value(0, os.Truncate(dir+"/large", 1))
	if got := read(cut); got != io.ErrUnexpectedEOF.Error() {
		t.Errorf("a truncated file: %q", got)
	}
}

func TestDisk_AbortEndsTheWait(t *testing.T) {
	dir, r := tree(t, "a"), get("/a", "")
	d := newSet(dir).disk
	for range maxDiskCalls {
		must.Value(0, d.enter(r))
	}
	go r.Abort(message.ErrClientGone)
	if _, err := d.open(r, dir+"/a"); !errors.Is(err, message.ErrClientGone) {
		t.Errorf("got %v", err)
	}
}

func FuzzPathsAndRanges(f *testing.F) {
	f.Add("/p/%2e%2e/a", "bytes=1-99999999999999999999")
	f.Add("/p/a%40%c3", "bytes=-3")
	f.Fuzz(func(t *testing.T, path, span string) {
		decoded, valid := decodePath(path)
		if name, inside := belowRoot(decoded, "/p/"); valid && inside && filepath.Clean("/w"+name) != "/w"+strings.TrimSuffix(name, "/") {
			t.Errorf("the name is %q", name)
		}
		if plain := plainSpelling(path); plainSpelling(plain) != plain {
			t.Errorf("%q is redirected again", plain)
		}
		if first, last, _ := byteRange(message.Header{{Name: "range", Value: span}}, 10, "", ""); first < 0 || last > 9 {
			t.Errorf("the range is %d-%d", first, last)
		}
	})
}
