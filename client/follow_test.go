package client_test

import (
	"errors"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
	"supercluster/test/testutil/fakeserver"
	"supercluster/test/testutil/testio"
	"supercluster/test/testutil/wait"
)

func servers(addresses ...string) func(*client.Config) {
	return func(c *client.Config) { c.Servers = addresses }
}

func TestStream_OutageAndResume(t *testing.T) {
	f := setup(t)
	h := watch[int](t, f, "n", client.Default(0))
	other := watch[int](t, f, "other", client.Default(0))
	f.awaitStream(t, 2)
	position := f.Put("other", "1")
	awaitValue(t, other.Get, 1)
	var statuses recorder[client.Status]
	h.OnStatus(statuses.add)

	f.server.Stop()
	awaitError(t, statuses.last, client.ErrUnavailable)
	attempts, age := f.Streams.Load(), h.Status().Age
	f.Put("n", "1")
	wait.For(t, time.Minute, "more attempts", func() bool { return f.Streams.Load() >= attempts+2 })
	if s := h.Status(); s.Connected || s.Age <= age || h.Get() != 0 {
		t.Errorf("value %d, status %+v", h.Get(), s)
	}
	for _, target := range f.LastRequest().GetTargets() {
		equal(t, target.GetRevision(), position) // also for the target that did not change
	}

	f.server.Down.Store(false)
	wait.For(t, time.Minute, "the connection", func() bool { return statuses.last().Connected })
	equal(t, h.Get(), 1)
	f.awaitReport(t, client.ErrUnavailable)
	equal(t, f.reported(client.ErrUnavailable), 1)
}

func TestStream_NewTargetsDoNotDisturbOthers(t *testing.T) {
	f := setup(t)
	var statuses recorder[client.Status]
	watch[int](t, f, "a", client.Default(0)).OnStatus(statuses.add)
	b := watch[int](t, f, "b", client.Default(0))
	f.awaitStream(t, 2)
	b.Close()
	f.awaitStream(t, 1)
	wantKind(t, b.Status().Err, client.ErrClosed)
	if len(statuses.all()) > 0 || len(f.errors.all()) > 0 {
		t.Errorf("statuses %+v, errors %v", statuses.all(), f.errors.all())
	}
}

// An etcd client misses changes after a restore, because its revision is in the future.
func TestStream_Restore(t *testing.T) {
	f := setup(t)
	backup := f.Put("n", "1")
	f.Put("n", "2")
	f.Put("n", "3")
	h := watch[int](t, f, "n")
	f.Restore(backup)
	awaitValue(t, func() uint64 { return h.Status().Revision }, backup)
	equal(t, h.Get(), 1)
	f.server.Stop()
	f.Put("n", "4") // at a revision that the client has seen before
	f.server.Down.Store(false)
	awaitValue(t, h.Get, 4)
}

func TestStream_LeavesASilentServer(t *testing.T) {
	client.SetSilence(t, 200*time.Millisecond)
	f := setup(t)
	second := f.Serve(t)
	f = f.another(t, servers(f.server.Address, second.Address))
	h := watch[int](t, f, "n", client.Default(0))
	f.server.Silent.Store(true)
	streams := f.Streams.Load()
	wait.For(t, time.Minute, "streams without heartbeats to end", func() bool { return f.Streams.Load() > streams+2 })
	f.Put("n", "1")
	awaitValue(t, h.Get, 1)
}

func TestStream_LeavesAStaleServer(t *testing.T) {
	f := setup(t)
	f.server.AgeMS.Store(60_000)
	alone := watch[int](t, f, "n", client.Default(0))
	f.Put("n", "1")
	awaitValue(t, alone.Get, 1)
	if s := alone.Status(); !s.Connected || s.Age < time.Minute {
		t.Errorf("with one server, the status is %+v", s)
	}
	second := f.Serve(t)
	f = f.another(t, servers(down, f.server.Address, second.Address))
	h := watch[int](t, f, "n")
	wait.For(t, time.Minute, "the second server", func() bool { return h.Status().Connected && h.Status().Age < time.Minute })
	equal(t, f.client.Server(), second.Address)
}

func TestStream_RejectedTargetIsTriedAgain(t *testing.T) {
	client.SetRetryRejected(t, 20*time.Millisecond)
	f := setup(t)
	a, b := watch[int](t, f, "a", client.Default(0)), watch[int](t, f, "b", client.Default(0))
	f.awaitStream(t, 2)
	f.Deny("a", true)
	f.Break()
	awaitError(t, a.Status, client.ErrDenied)
	f.Put("a", "1")
	f.Put("b", "1")
	awaitValue(t, b.Get, 1)
	streams := f.Streams.Load()
	wait.For(t, time.Minute, "more attempts", func() bool { return f.Streams.Load() > streams+2 })
	if a.Get() != 0 || a.Status().Connected || !b.Status().Connected {
		t.Errorf("value %d, statuses %+v and %+v", a.Get(), a.Status(), b.Status())
	}
	f.Deny("a", false)
	awaitValue(t, a.Get, 1) // so its position did not advance while it was rejected
	awaitError(t, a.Status, nil)
	equal(t, f.reported(client.ErrDenied), 1)
}

func TestStream_RevokedTokenIsReplaced(t *testing.T) {
	path := filepath.Join(t.TempDir(), "token")
	testio.WriteFile(t, path, "\ufefffirst-secret\r\n")
	f := setup(t, func(c *client.Config) { c.Token, c.Servers = client.TokenFile(path), append(c.Servers, down) })
	f.server.Token.Store(new("first-secret"))
	h := watch[int](t, f, "n", client.Default(0))

	f.server.Token.Store(new("second-secret"))
	f.Break()
	f.awaitReport(t, client.ErrUnauthenticated) // rather than the error of the other server
	awaitError(t, h.Status, client.ErrUnauthenticated)
	_, err := client.Watch[int](t.Context(), f.client, "new")
	wantKind(t, err, client.ErrUnauthenticated)
	equal(t, err.Error(), "the token was revoked: gRPC code Unauthenticated")
	equal(t, status.Code(err), codes.Unauthenticated)
	f.Put("n", "1")
	testio.WriteFile(t, path, "second-secret")
	awaitValue(t, h.Get, 1)
}

func TestTokenFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "token")
	source := client.TokenFile(path)
	wantKind(t, errorOf(source()), os.ErrNotExist)
	for _, text := range []string{"", "two secrets"} {
		testio.WriteFile(t, path, text)
		if _, err := source(); !errors.Is(err, client.ErrInvalid) || strings.Contains(err.Error(), "secrets") {
			t.Errorf("%q: error %v", text, err)
		}
	}
	for _, text := range []string{"secret\n", "", "\ufeffsecret", "\xff\xfes\x00e\x00c\x00r\x00e\x00t\x00\r\x00\n\x00"} {
		testio.WriteFile(t, path, text)
		equal(t, must(source())(t), "secret")
	}
	secret := strings.Repeat("b", 59)
	if _, err := client.TokenFile("sct_" + strings.Repeat("a", 16) + "_" + secret)(); err == nil || strings.Contains(err.Error(), secret) {
		t.Errorf("a token in place of the path gives the error %v", err)
	}
}

// Each revision writes its own number to "p/last" and to some other entries, and deletes some. Whatever
// happens to the stream, the client must only show whole revisions, in order, and end at the last one.
func TestStream_RandomHistories(t *testing.T) {
	for seed := range uint64(8) {
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			t.Parallel()
			runHistory(t, rand.New(rand.NewPCG(seed, 0)))
		})
	}
}

func runHistory(t *testing.T, random *rand.Rand) {
	f := setup(t)
	f = f.another(t, servers(f.server.Address, f.Serve(t).Address, f.Serve(t).Address))
	p := must(client.WatchPrefix[int](t.Context(), f.client, "p/"))(t)
	var seen recorder[map[string]int]
	p.OnChange(seen.add)
	states := []map[string]int{{}}
	var joined []*client.Handle[int]
	for step := 1; step <= 300; step++ {
		state, text := maps.Clone(states[step-1]), strconv.Itoa(step)
		state["p/last"] = step
		entries := []*pb.TargetEntry{fakeserver.JSON("p/last", text)}
		for _, i := range random.Perm(20)[:random.IntN(6)] {
			if name := "p/" + strconv.Itoa(i); random.IntN(3) == 0 {
				delete(state, name)
				entries = append(entries, &pb.TargetEntry{Name: name, Deleted: true})
			} else {
				state[name] = step
				entries = append(entries, fakeserver.JSON(name, text))
			}
		}
		states = append(states, state)
		f.Commit("config", entries...)
		switch random.IntN(60) {
		case 0:
			f.Break()
		case 1, 2, 3:
			f.Compact()
		case 4, 5, 6:
			f.Chunk.Store(random.Int64N(3))
		case 7, 8, 9:
			watch[int](t, f, "temporary", client.Default(0)).Close()
		case 10, 11:
			joined = append(joined, watch[int](t, f, "p/last"))
		case 12, 13:
			awaitValue(t, seen.last, state)
		}
	}
	awaitValue(t, seen.last, states[300])
	previous := 0
	for _, state := range seen.all() {
		if state["p/last"] <= previous || !maps.Equal(state, states[state["p/last"]]) {
			t.Fatalf("after step %d, the client showed %v", previous, state)
		}
		previous = state["p/last"]
	}
	for _, h := range joined {
		awaitValue(t, h.Get, 300)
	}
}
