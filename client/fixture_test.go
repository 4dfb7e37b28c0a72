package client_test

import (
	"errors"
	"reflect"
	"slices"
	"sync"
	"testing"
	"time"

	"supercluster/client"
	"supercluster/test/testutil/fakeserver"
	"supercluster/test/testutil/wait"
)

// fixture is a client of a fake region.
type fixture struct {
	*fakeserver.Region
	server *fakeserver.Server
	client *client.Client
	errors *recorder[error]
}

func setup(t testing.TB, configure ...func(*client.Config)) *fixture {
	t.Helper()
	f := &fixture{Region: fakeserver.New()}
	f.server = f.Serve(t)
	return f.another(t, configure...)
}

// another returns a new client of the same server.
func (f *fixture) another(t testing.TB, configure ...func(*client.Config)) *fixture {
	t.Helper()
	f = &fixture{Region: f.Region, server: f.server, errors: &recorder[error]{}}
	config := client.Config{Servers: []string{f.server.Address}, OnError: f.errors.add, Timeout: time.Minute}
	for _, change := range configure {
		change(&config)
	}
	f.client = must(client.New(config))(t)
	t.Cleanup(func() { _ = f.client.Close() })
	return f
}

// reported counts the errors of a kind that the hook has received.
func (f *fixture) reported(kind error) int {
	return len(slices.DeleteFunc(f.errors.all(), func(err error) bool { return !errors.Is(err, kind) }))
}

func (f *fixture) awaitReport(t *testing.T, kind error) {
	t.Helper()
	wait.For(t, time.Minute, "a report of "+kind.Error(), func() bool { return f.reported(kind) > 0 })
}

// awaitStream waits until the client has an open stream with n targets.
func (f *fixture) awaitStream(t testing.TB, n int) {
	t.Helper()
	wait.For(t, time.Minute, "the stream", func() bool { return len(f.LastRequest().GetTargets()) == n && f.Open.Load() == 1 })
}

func watch[T any](t testing.TB, f *fixture, name string, opts ...client.Option) *client.Handle[T] {
	t.Helper()
	return must(client.Watch[T](t.Context(), f.client, name, opts...))(t)
}

func must[T any](value T, err error) func(testing.TB) T {
	return func(t testing.TB) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return value
	}
}

func errorOf[T any](_ T, err error) error { return err }

func wantKind(t *testing.T, err, kind error) {
	t.Helper()
	if !errors.Is(err, kind) {
		t.Errorf("error %v, want the kind %v", err, kind)
	}
}

func equal[T any](t *testing.T, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %#v, want %#v", got, want)
	}
}

func awaitValue[T any](t *testing.T, get func() T, want T) {
	t.Helper()
	defer func() {
		if t.Failed() {
			t.Logf("got %v, want %v", get(), want)
		}
	}()
	wait.For(t, time.Minute, "a value", func() bool { return reflect.DeepEqual(get(), want) })
}

func awaitError(t *testing.T, status func() client.Status, kind error) {
	t.Helper()
	wait.For(t, time.Minute, "the error in the status", func() bool { return errors.Is(status().Err, kind) })
}

type recorder[T any] struct {
	mu     sync.Mutex
	values []T
}

func (r *recorder[T]) add(value T) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.values = append(r.values, value)
}

func (r *recorder[T]) all() []T {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.values)
}

func (r *recorder[T]) last() (value T) {
	if all := r.all(); len(all) > 0 {
		return all[len(all)-1]
	}
	return value
}
