package access

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/auth"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/base/retry"
	"supercluster/proxy/internal/filter"
)

const (
	// These are the longest pauses after a failure and after a rejection, which the servers may audit.
	failurePause   = time.Second
	rejectionPause = 5 * time.Second

	withoutRole = "routes that require an API key or a password return 503: the proxy needs a valid credential with the role authenticator"
)

// follower keeps the consumers up to date.
type follower struct {
	env   filter.Env
	auth  *auth.Server
	needs needs
	saved *savedConsumers

	// The goroutine of run owns the remaining fields. resume is set once the proxy has had a list.
	resume bool
	state  string // the last that was logged
}

func newFollower(env filter.Env, a *auth.Server) *follower {
	f := &follower{env: env, auth: a, needs: needs{changed: make(chan struct{}, 1), all: map[string]*need{}}, saved: newSavedConsumers(env, a)}
	env.Metrics.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "supercluster_proxy_consumer_namespaces_outdated", Help: "Namespaces whose consumers the routes need, but for which no server sends changes.",
	}, f.needs.outdated))
	return f
}

func (f *follower) settled(ctx context.Context) {
	all := f.needs.snapshot()
	for _, n := range all {
		n.await(ctx)
	}
	if len(all) == 0 {
		lifecycle.Wake(f.needs.changed) // to discard the consumers of an earlier run
	}
}

func (f *follower) run(ctx context.Context) {
	defer f.saved.start()()
	if !lifecycle.Await(ctx, f.needs.changed) {
		return
	}
	f.resume = f.saved.load()
	backoff := retry.Backoff{First: 10 * time.Millisecond, Max: rejectionPause}
	for ctx.Err() == nil {
		wanted := f.needs.snapshot()
		if len(wanted) == 0 {
			f.idle(ctx)
			continue
		}
		listed, err := f.follow(ctx, wanted)
		if listed {
			backoff.Reset()
		}
		if err == nil || ctx.Err() != nil {
			continue
		}
		pause := min(backoff.Next(), f.failed(ctx, wanted, listed, err))
		select {
		case <-time.After(retry.Jitter(pause)):
		case <-f.needs.changed:
		case <-ctx.Done():
		}
	}
}

// idle waits until a route needs consumers. It drops them once the last requests of the previous routes are past.
func (f *follower) idle(ctx context.Context) {
	select {
	case <-time.After(firstList):
		f.forget()
		lifecycle.Await(ctx, f.needs.changed)
	case <-f.needs.changed:
	case <-ctx.Done():
	}
}

func (f *follower) forget() {
	f.auth.Forget()
	f.saved.changed()
}

// failed handles the end of a stream, and returns the longest pause before the next.
func (f *follower) failed(ctx context.Context, wanted map[string]*need, listed bool, err error) time.Duration {
	code, reason := status.Code(err), status.Convert(err).Message()
	// A stream that was open gets another attempt, because the token may have been replaced.
	rejected := !listed && (code == codes.Unauthenticated || code == codes.PermissionDenied)
	if rejected {
		f.forget() // the proxy would not learn of revoked keys
	}
	for _, n := range wanted {
		if n.current.Store(false); rejected || !listed && code == codes.Unavailable {
			n.settle()
		}
	}
	if rejected {
		f.report(ctx, slog.LevelError, withoutRole, "reason", reason)
		return rejectionPause
	}
	f.report(ctx, slog.LevelWarn, "cannot receive consumers; keeping the current ones and retrying", "reason", reason)
	return failurePause
}

// follow receives consumers until the stream fails, or until the routes need other namespaces, which is no error. It
// reports whether a whole list has arrived.
func (f *follower) follow(ctx context.Context, wanted map[string]*need) (listed bool, err error) {
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := pb.NewProxyConsumerServiceClient(f.env.Servers).FollowProxyConsumers(ctx,
		&pb.FollowProxyConsumersRequest{Proxy: f.env.ID, Namespaces: slices.Collect(maps.Keys(wanted)), Resume: f.resume})
	var list, m *pb.FollowProxyConsumersResponse // list is the start of the one that is arriving
	for err == nil {
		if m, err = stream.Recv(); m.GetUpdate().GetReplace() {
			list = m
		}
		if err != nil || !f.auth.UpdateWithin(m) {
			continue
		}
		if f.saved.changed(); list != nil {
			f.received(ctx, wanted, list.GetNamespaces())
		}
		if !listed { // only now, so that frequent changes cannot prevent every list
			watching.Go(func() { f.awaitOtherNeeds(ctx, wanted); cancel() })
		}
		list, listed, f.resume = nil, true, true
	}
	if ctx.Err() != nil {
		return listed, nil
	}
	return listed, err
}

// awaitOtherNeeds returns when the routes need another namespace, or none. One that they no longer need stays until the
// server drops it, because requests may still be passing its routes.
func (f *follower) awaitOtherNeeds(ctx context.Context, wanted map[string]*need) {
	for ctx.Err() == nil && f.needs.within(wanted) {
		lifecycle.Await(ctx, f.needs.changed)
	}
}

// received releases the requests that wait for a list.
func (f *follower) received(ctx context.Context, wanted map[string]*need, covered []string) {
	const maxLogged = 10
	slices.Sort(covered)
	var missing []string
	needed := f.needs.snapshot()
	for name, n := range wanted {
		_, found := slices.BinarySearch(covered, name)
		n.current.Store(found)
		if n.settle(); !found && needed[name] == n {
			missing = append(missing, name)
		}
	}
	if len(missing) > 0 {
		f.report(ctx, slog.LevelError, withoutRole+" in their namespaces", "namespaces", missing[:min(len(missing), maxLogged)])
	} else {
		f.report(ctx, slog.LevelInfo, "consumers are up to date")
	}
}

// report logs the state of the consumers if it has changed.
func (f *follower) report(ctx context.Context, level slog.Level, text string, args ...any) {
	if f.state != text {
		f.state = text
		f.env.Log.Log(ctx, level, text, args...)
	}
}
