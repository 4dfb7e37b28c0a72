package client_test

import (
	"context"
	"encoding/json"
	"errors"
	"strconv"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
	"supercluster/test/testutil/wait"
)

type limits struct {
	Max int `json:"max"`
}

func (l limits) Validate() error {
	if l.Max < 0 {
		return errors.New("max is negative")
	}
	return nil
}

func TestWatch_FollowsChanges(t *testing.T) {
	f := setup(t, func(c *client.Config) { c.Tenant, c.Namespace = "acme", "shop" })
	first := f.Put("limits", `{"max":5}`)
	ctx, cancel := context.WithCancel(t.Context())
	h := must(client.Watch[limits](ctx, f.client, "limits"))(t)
	cancel() // only limits the first load
	if s := h.Status(); h.Get().Max != 5 || s.Revision != first || !s.Connected || !s.Exists || s.FromCache || s.Err != nil {
		t.Fatalf("value %v, status %+v", h.Get(), s)
	}
	var seen recorder[limits]
	h.OnChange(seen.add)
	f.awaitStream(t, 1)
	f.Put("limits", `{"max":6}`)
	f.Put("limits", `{"max":6}`)
	last := f.Put("limits", `{"max":7}`)
	awaitValue(t, seen.all, []limits{{6}, {7}})
	equal(t, h.Status().Revision, last)
	equal(t, f.LastRequest().GetTenant()+"/"+f.LastRequest().GetNamespace(), "acme/shop")
}

func TestWatch_FirstLoadFails(t *testing.T) {
	f := setup(t)
	f.Put("word", `"five"`)
	f.Put("null", `null`)
	f.Put("negative", `{"max":-1}`)
	f.Commit("config", &pb.TargetEntry{Name: "nan", Format: "json", Error: "NaN has no JSON form"})
	f.Deny("secret", true)
	for name, kind := range map[string]error{
		"missing": client.ErrNotFound, "word": client.ErrDecode, "null": client.ErrDecode, "negative": client.ErrDecode,
		"nan": client.ErrDecode, "secret": client.ErrDenied, "": client.ErrInvalid,
	} {
		_, err := client.Watch[limits](t.Context(), f.client, name)
		wantKind(t, err, kind)
		if e, ok := errors.AsType[*client.Error](err); !ok || e.Kind.String() != kind.Error() || !strings.Contains(e.Message, name) {
			t.Errorf("%q: error %v does not name the entry and its kind", name, err)
		}
	}
	wait.For(t, time.Minute, "the failed targets to leave the stream", func() bool { return f.Open.Load() == 0 })
}

func TestWatch_InvalidOptions(t *testing.T) {
	f, ctx := setup(t), t.Context()
	for _, err := range []error{
		errorOf(client.Watch[int](ctx, f.client, "a", client.Raw())),
		errorOf(client.Watch[int](ctx, f.client, "a", client.Default("five"))),
		errorOf(client.Watch[int](ctx, f.client, "a", client.Validate(func(string) error { return nil }))),
		errorOf(client.WatchPrefix[int](ctx, f.client, "a", client.Default(1))),
		errorOf(client.WatchLayers[any](ctx, f.client, client.Layers{}, client.Default(1))),
		errorOf(client.WatchLayers[any](ctx, f.client, client.Layers{Defaults: 5})),
	} {
		wantKind(t, err, client.ErrInvalid)
	}
}

func TestWatch_Decoding(t *testing.T) {
	f := setup(t)
	large := strings.Repeat("x", 1<<20)
	f.Put("big", `{"id":9007199254740993}`)
	f.Put("null", `null`)
	f.Commit("config",
		&pb.TargetEntry{Name: "text", Format: "text", Value: "\ufeff42\r\n"},
		&pb.TargetEntry{Name: "trailing", Format: "text", Value: "{} x"},
		&pb.TargetEntry{Name: "yaml", Format: "yaml", Value: "a: 1\n"},
		&pb.TargetEntry{Name: "large", Format: "text", Value: large})
	equal(t, watch[any](t, f, "big").Get(), any(map[string]any{"id": json.Number("9007199254740993")}))
	equal(t, watch[struct{ ID any }](t, f, "big").Get().ID, any(json.Number("9007199254740993")))
	equal(t, watch[struct{ ID int64 }](t, f, "big").Get().ID, 9007199254740993)
	equal(t, watch[any](t, f, "null").Get(), nil)
	equal(t, watch[int](t, f, "text").Get(), 42)
	equal(t, watch[string](t, f, "text").Get(), "\ufeff42\r\n")
	equal(t, watch[any](t, f, "text").Get(), any("\ufeff42\r\n"))
	equal(t, watch[string](t, f, "yaml", client.Raw()).Get(), "a: 1\n")
	equal(t, watch[[]byte](t, f, "yaml", client.Raw()).Get(), []byte("a: 1\n"))
	equal(t, watch[[]byte](t, f, "missing", client.Raw(), client.Default("none")).Get(), []byte("none"))
	equal(t, watch[int64](t, f, "missing", client.Default(5)).Get(), 5)
	if watch[string](t, f, "large").Get() != large {
		t.Error("the value of 1 MiB was changed")
	}
	wantKind(t, errorOf(client.Watch[map[string]any](t.Context(), f.client, "trailing")), client.ErrDecode)
}

func TestWatch_BadValueKeepsThePreviousOne(t *testing.T) {
	f := setup(t)
	good := f.Put("limits", `{"max":5}`)
	h := watch[*limits](t, f, "limits", client.Validate(func(l *limits) error {
		if l.Max == 13 {
			panic("unlucky")
		}
		return nil
	}))
	f.awaitStream(t, 1)
	for i, bad := range []string{`{"max":"many"}`, `{"max":-1}`, `{"max":13}`, `null`} {
		f.Put("limits", bad)
		f.Put("limits", bad) // reported once
		wait.For(t, time.Minute, "the report", func() bool { return f.reported(client.ErrDecode) > i })
		awaitError(t, h.Status, client.ErrDecode)
		if s := h.Status(); h.Get().Max != 5 || s.Revision != good || !s.Connected {
			t.Errorf("after %s: value %v, status %+v", bad, h.Get(), s)
		}
	}
	f.Put("limits", `{"max":6}`)
	awaitError(t, h.Status, nil)
	equal(t, h.Get().Max, 6)
	equal(t, f.reported(client.ErrDecode), 4)
}

func TestWatch_Deletion(t *testing.T) {
	f := setup(t)
	withDefault := watch[int](t, f, "n", client.Default(-1))
	if s := withDefault.Status(); withDefault.Get() != -1 || s.Exists || s.Err != nil {
		t.Fatalf("value %d, status %+v", withDefault.Get(), s)
	}
	var values recorder[int]
	withDefault.OnChange(values.add)
	f.Put("n", "1")
	awaitValue(t, withDefault.Get, 1)

	without := watch[int](t, f, "n")
	var statuses recorder[client.Status]
	without.OnStatus(statuses.add)
	f.Delete("config", "n")
	awaitError(t, statuses.last, client.ErrNotFound)
	awaitValue(t, values.all, []int{1, -1})
	if without.Get() != 1 || without.Status().Exists || withDefault.Status().Exists || withDefault.Status().Err != nil {
		t.Errorf("value %d, statuses %+v and %+v", without.Get(), without.Status(), withDefault.Status())
	}
	f.Put("n", "1")
	wait.For(t, time.Minute, "the entry", func() bool { return statuses.last().Exists && statuses.last().Err == nil })
	awaitValue(t, values.all, []int{1, -1, 1})
	equal(t, f.Loads.Load(), 1) // the handles share a target
}

func TestOnChange_BlockedCallbackDelaysOnlyItself(t *testing.T) {
	const writes = 3 * client.MaxQueued
	f := setup(t)
	h := watch[int](t, f, "n", client.Default(0))
	var slow, fast recorder[int]
	release := make(chan struct{})
	h.OnChange(func(n int) { slow.add(n); <-release })
	h.OnChange(fast.add)
	f.awaitStream(t, 1)
	f.Put("n", "1")
	awaitValue(t, slow.last, 1)
	for n := 2; n <= writes; n++ {
		f.Put("n", strconv.Itoa(n))
	}
	awaitValue(t, fast.last, writes)
	close(release)
	awaitValue(t, slow.last, writes)
	want := []int{1}
	for n := writes - client.MaxQueued + 1; n <= writes; n++ {
		want = append(want, n)
	}
	equal(t, slow.all(), want)
}

func TestOnChange_PanicIsReported(t *testing.T) {
	f := setup(t)
	h := watch[int](t, f, "n", client.Default(0))
	var seen, control recorder[int]
	stop := h.OnChange(func(n int) { seen.add(n); panic("broken") })
	h.OnChange(control.add)
	for n := 1; n <= 2; n++ {
		f.Put("n", strconv.Itoa(n))
		awaitValue(t, seen.last, n)
	}
	f.awaitReport(t, client.ErrCallback)
	stop()
	f.Put("n", "3")
	awaitValue(t, control.last, 3)
	equal(t, seen.all(), []int{1, 2})
	equal(t, f.reported(client.ErrCallback), 1)
}

// Other clients deadlock when a listener adds or removes a listener, or when they are closed twice.
func TestOnChange_CallbackCanUseTheClient(t *testing.T) {
	f := setup(t)
	f.Put("other", "7")
	h := watch[int](t, f, "n", client.Default(0))
	result := make(chan error)
	h.OnChange(func(int) {
		_, err := client.Watch[int](t.Context(), f.client, "other")
		h.Close()
		h.Close()
		result <- errors.Join(err, f.client.Close(), f.client.Close())
	})
	f.Put("n", "1")
	equal(t, <-result, nil)
}

func TestClose_StopsEverything(t *testing.T) {
	f := setup(t)
	running := goleak.IgnoreCurrent()
	f = f.another(t, cacheIn(t.TempDir()))
	h := watch[int](t, f, "n", client.Default(0))
	var seen recorder[int]
	h.OnChange(seen.add)
	h.OnStatus(func(client.Status) {})
	must(f.client.Lookup(t.Context(), "web"))(t)
	must(f.client.Register(t.Context(), &pb.Instance{Service: "web", Id: "one"}))(t)
	f.Put("n", "1")
	awaitValue(t, seen.last, 1)
	f.Put("n", "bad")
	f.awaitReport(t, client.ErrDecode)
	equal(t, f.client.Close(), nil)
	wait.For(t, time.Minute, "the goroutines to end", func() bool { return goleak.Find(running) == nil })

	equal(t, h.Get(), 1)
	for _, err := range []error{
		h.Status().Err, errorOf(client.Watch[int](t.Context(), f.client, "n")), errorOf(f.client.Lookup(t.Context(), "web")),
		errorOf(f.client.Flags(t.Context())), errorOf(f.client.PutJSON(t.Context(), "n", 1)), errorOf(f.client.GetConfig(t.Context(), "n")),
		errorOf(f.client.Register(t.Context(), &pb.Instance{})),
	} {
		wantKind(t, err, client.ErrClosed)
	}
}

func TestClose_EndsAFirstLoad(t *testing.T) {
	f := setup(t)
	f.server.Silent.Store(true)
	result := make(chan error)
	go func() { result <- errorOf(client.Watch[int](t.Context(), f.client, "n")) }()
	wait.For(t, time.Minute, "the request", func() bool { return f.Loads.Load() == 1 })
	equal(t, f.client.Close(), nil)
	wantKind(t, <-result, client.ErrClosed)
}

func TestNew_StartsNoGoroutines(t *testing.T) {
	running := goleak.IgnoreCurrent()
	c := must(client.New(client.Config{Servers: []string{down}, CacheFile: t.TempDir() + "/cache", OnError: func(error) {}}))(t)
	defer c.Close()
	goleak.VerifyNone(t, running, goleak.IgnoreAnyFunction("google.golang.org/grpc/internal/grpcsync.(*CallbackSerializer).run"))
}

func TestWatch_WrongAddressFails(t *testing.T) {
	c := must(client.New(client.Config{Servers: []string{down}, Timeout: 500 * time.Millisecond}))(t)
	defer c.Close()
	_, err := client.Watch[int](context.Background(), c, "n")
	if !errors.Is(err, client.ErrUnavailable) || !strings.Contains(err.Error(), down) {
		t.Errorf("error %v does not name the server", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	wantKind(t, errorOf(client.Watch[int](ctx, c, "n")), context.Canceled)
	wantKind(t, errorOf(client.New(client.Config{Servers: []string{"http://localhost"}})), client.ErrInvalid)
}
