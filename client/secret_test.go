package client_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"supercluster/client"
	"supercluster/test/testutil/wait"
)

const canary = "hunter2"

func (f *fixture) putSecret(version uint64) {
	n := strconv.FormatUint(version, 10)
	f.PutSecret("db", version, time.Time{}, map[string]string{"user": "u" + n, "password": canary + n})
}

func watchSecret(t *testing.T, f *fixture, opts ...client.SecretOption) (*client.SecretHandle, *recorder[uint64]) {
	t.Helper()
	h, seen := must(f.client.WatchSecret(t.Context(), "db", opts...))(t), &recorder[uint64]{}
	h.OnChange(func(s client.Secret) { seen.add(s.Version) })
	return h, seen
}

func TestSecret_Fields(t *testing.T) {
	f := setup(t)
	fields := map[string]string{"line": "a\r\n", "empty": "", "binary": "\xff\x00"}
	f.PutSecret("db", 3, time.Time{}, fields)
	s := must(f.client.Secret(t.Context(), "db"))(t)
	clear(s.Fields())
	binary, _ := s.Bytes("binary")
	equal(t, binary, []byte{0xff, 0})
	clear(binary)
	equal(t, s.Fields(), fields)
	_, hasEmpty := s.Field("empty")
	_, hasOther := s.Bytes("other")
	equal(t, []any{s.Version, hasEmpty, hasOther}, []any{uint64(3), true, false})
	wantKind(t, errorOf(f.client.Secret(t.Context(), "other")), client.ErrNotFound)
	wantKind(t, errorOf(f.client.SecretVersion(t.Context(), "db", 0)), client.ErrInvalid)
	wantKind(t, errorOf(f.client.PutSecret(t.Context(), "db", fields, client.IfRevision(0))), client.ErrInvalid)
	wantKind(t, errorOf(f.client.PutJSON(t.Context(), "db", 1, client.IfVersion(0))), client.ErrInvalid)
	wantKind(t, errorOf(f.client.DeleteConfig(t.Context(), "db", client.Merge())), client.ErrInvalid)
}

func TestSecret_IsNeverPrinted(t *testing.T) {
	f := setup(t)
	f.putSecret(1)
	h, _ := watchSecret(t, f)
	s := h.Get()
	var out bytes.Buffer
	for _, value := range []any{s, &s, []client.Secret{s}, struct{ hidden client.Secret }{s}, struct{ hidden *client.Secret }{&s}} {
		for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%q", "%d"} {
			fmt.Fprintf(&out, verb, value)
		}
		out.Write(must(json.Marshal(value))(t))
		slog.New(slog.NewTextHandler(&out, nil)).Info("", "value", value)
		slog.New(slog.NewJSONHandler(&out, nil)).Info("", "value", value)
	}
	h.OnChange(func(s client.Secret) { panic(s) })
	f.putSecret(2)
	f.awaitReport(t, client.ErrCallback)
	if fmt.Fprint(&out, f.errors.all()); strings.Contains(out.String(), canary) || !strings.Contains(out.String(), `secret "db" (version 2)`) {
		t.Errorf("the output is %s", &out)
	}
}

func TestSecret_SealedServers(t *testing.T) {
	f := setup(t)
	f.putSecret(1)
	sealed := f.Serve(t)
	sealed.Sealed.Store(true)
	c := f.another(t, servers(sealed.Address, down, f.server.Address)).client
	equal(t, must(c.Secret(t.Context(), "db"))(t).Version, 1)

	f.server.Sealed.Store(true)
	wantKind(t, errorOf(c.Secret(t.Context(), "db")), client.ErrSealed)
	equal(t, []int64{sealed.Reveals.Load(), f.server.Reveals.Load()}, []int64{2, 2})
	wantKind(t, errorOf(c.WatchSecret(t.Context(), "db", client.Optional())), client.ErrSealed)

	// A server that is only temporarily unavailable is worth waiting for.
	f.server.Sealed.Store(false)
	f.server.Down.Store(true)
	before, result := f.server.Reveals.Load(), make(chan error)
	go func() { result <- errorOf(c.Secret(t.Context(), "db")) }()
	wait.For(t, time.Minute, "a second round", func() bool { return f.server.Reveals.Load() > before+1 })
	f.server.Down.Store(false)
	equal(t, <-result, nil)
}

func TestWatchSecret_FollowsVersions(t *testing.T) {
	f := setup(t)
	wantKind(t, errorOf(f.client.WatchSecret(t.Context(), "db")), client.ErrNotFound)
	optional, _ := watchSecret(t, f, client.Optional())
	equal(t, []any{optional.Get().Exists(), optional.Status().Err}, []any{false, nil})
	f.putSecret(1)
	h, seen := watchSecret(t, f)
	wait.For(t, time.Minute, "the first version", func() bool { return optional.Get().Exists() })
	equal(t, testing.AllocsPerRun(100, func() { h.Get().Field("password") }), 0)

	f.putSecret(2)
	awaitValue(t, seen.all, []uint64{2})
	revision := h.Status().Revision
	f.putSecret(2) // a change of the metadata
	wait.For(t, time.Minute, "the revision", func() bool { return h.Status().Revision > revision })
	f.PutSecret("db", 2, time.Time{}, map[string]string{"user": "recreated"})
	awaitValue(t, seen.all, []uint64{2, 2})
	equal(t, h.Get().Fields(), map[string]string{"user": "recreated"})

	f.DeleteSecret("db")
	awaitValue(t, seen.all, []uint64{2, 2, 0})
	wantKind(t, h.Status().Err, client.ErrNotFound)
	equal(t, []any{h.Get().Fields(), h.Status().Exists}, []any{map[string]string(nil), false})
	for version := range uint64(200) {
		f.putSecret(version + 3)
	}
	awaitValue(t, seen.last, 202)
	for all, i := seen.all(), 3; i < len(all); i++ {
		if all[i] <= all[i-1] {
			t.Fatalf("the versions are %v", all)
		}
	}
	equal(t, h.Status().Err, nil)
}

func TestWatchSecret_KeepsItsValueWhileSealed(t *testing.T) {
	f := setup(t)
	f.putSecret(1)
	h, seen := watchSecret(t, f)
	entry := watch[int](t, f, "n", client.Default(0))
	f.server.Sealed.Store(true)
	f.putSecret(2)
	awaitError(t, h.Status, client.ErrSealed)
	failed := time.Now()
	wait.For(t, time.Minute, "more attempts", func() bool { return f.server.Reveals.Load() > 3 })
	f.Put("n", "1")
	awaitValue(t, entry.Get, 1)
	if least := time.Since(failed); h.Get().Version != 1 || h.Status().Age < least {
		t.Errorf("%v has the status %+v after %v", h.Get(), h.Status(), least)
	}
	f.awaitReport(t, client.ErrSealed)
	equal(t, f.reported(client.ErrSealed), 1)
	f.server.Sealed.Store(false)
	awaitValue(t, seen.all, []uint64{2})

	f.server.Sealed.Store(true)
	f.DeleteSecret("db")
	awaitValue(t, seen.all, []uint64{2, 0})
}

func TestWatchSecret_Permission(t *testing.T) {
	client.SetRetryRejected(t, 20*time.Millisecond)
	f := setup(t)
	f.putSecret(1)
	h, seen := watchSecret(t, f)
	f.Deny("db", true)
	f.Break()
	awaitValue(t, seen.all, []uint64{0})
	awaitError(t, h.Status, client.ErrDenied)
	f.awaitReport(t, client.ErrDenied)
	equal(t, h.Get().Exists(), false)
	wantKind(t, errorOf(f.client.WatchSecret(t.Context(), "db", client.Optional())), client.ErrDenied)
	f.Deny("db", false)
	awaitValue(t, seen.all, []uint64{0, 1})
}

func TestWatchSecret_ExpiresWithoutAServer(t *testing.T) {
	f := setup(t)
	fields := map[string]string{"password": canary}
	f.PutSecret("db", 1, time.Now().Add(-time.Second), fields)
	wantKind(t, errorOf(f.client.WatchSecret(t.Context(), "db")), client.ErrNotFound)
	f.putSecret(1)
	h, seen := watchSecret(t, f)
	closed, _ := watchSecret(t, f)
	// On a loaded machine, a short lifetime can end before the handles have the version.
	var expires time.Time
	for lifetime := 200 * time.Millisecond; expires.IsZero() || time.Now().After(expires); lifetime *= 2 {
		expires = time.Now().Add(lifetime)
		f.PutSecret("db", 2, expires, fields)
		wait.For(t, time.Minute, "the version", func() bool {
			return h.Get().Expires.Equal(expires) && closed.Get().Expires.Equal(expires) && seen.last() == 2 || time.Now().After(expires)
		})
	}
	closed.Close()
	f.server.Stop()
	awaitValue(t, seen.last, 0)
	if time.Now().Before(expires) || h.Get().Exists() || closed.Get().Exists() || h.Status().Exists {
		t.Errorf("at %v from the expiry, the handles have %v and %v", time.Since(expires), h.Get(), closed.Get())
	}
}

func TestWatchSecret_IsNotCached(t *testing.T) {
	dir := t.TempDir()
	f := setup(t, cacheIn(dir))
	f.putSecret(1)
	f.PutSecret("closed", 1, time.Time{}, map[string]string{"password": canary})
	f.Put("n", "1")
	watch[int](t, f, "n")
	must(f.client.WatchSecret(t.Context(), "closed"))(t).Close()
	h, _ := watchSecret(t, f)
	f.server.Stop()
	awaitError(t, h.Status, client.ErrUnavailable)
	equal(t, f.client.Close(), nil)
	equal(t, h.Get().Version, 1)
	wantKind(t, errorOf(f.client.WatchSecret(t.Context(), "db")), client.ErrClosed)
	if text := string(must(os.ReadFile(filepath.Join(dir, "cache")))(t)); strings.Contains(text, canary) || strings.Contains(text, "secret") {
		t.Errorf("the cache file is %s", text)
	}
	f = f.another(t, cacheIn(dir))
	equal(t, watch[int](t, f, "n").Get(), 1)
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if _, err := f.client.WatchSecret(ctx, "db", client.Optional()); !errors.Is(err, client.ErrUnavailable) {
		t.Errorf("without a server: %v", err)
	}
}
