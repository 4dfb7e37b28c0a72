//go:build integration

package rotation

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.opentelemetry.io/otel/metric/noop"
	"go.uber.org/goleak"
	"google.golang.org/protobuf/encoding/prototext"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/live"
	"supercluster/registry/secretspec"
	"supercluster/secrets/store"
	"supercluster/test/testutil/testnode"
	"supercluster/test/testutil/wait"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// plainKeys leaves data keys unencrypted, unless it is sealed.
type plainKeys struct{ sealed atomic.Pointer[fault.Error] }

func (k *plainKeys) Wrap(ctx context.Context, tenant string, key, _ []byte) (uint64, []byte, error) {
	key, err := k.Unwrap(ctx, tenant, 1, key, nil)
	return 1, key, err
}

func (k *plainKeys) Unwrap(_ context.Context, _ string, _ uint64, key, _ []byte) ([]byte, error) {
	if err := k.sealed.Load(); err != nil {
		return nil, err
	}
	return key, nil
}

// node is a real region of one node. Tests start and stop runners on it.
type node struct {
	*testing.T
	region *region.Region
	views  *live.Runner
	store  *store.Store
	keys   plainKeys

	runner *Runner
	// crash ends the runner without waiting for it, and stop also waits.
	crash, stop func()
	// hook, if set, is called before and after each update of the runner. An error replaces the result.
	hook atomic.Pointer[func() error]

	mu     sync.Mutex
	log    bytes.Buffer
	events []Event
}

func newNode(t *testing.T) *node {
	t.Parallel()
	n := &node{T: t}
	started := testnode.Start(t, region.Config{})
	n.region, n.views = started.Region, started.Views
	n.store = store.New(n.region, n.views, &n.keys)
	n.start()
	return n
}

// start replaces the runner with one that knows only what the store has.
func (n *node) start(tune ...func(*Config)) {
	if n.stop != nil {
		n.stop()
	}
	cfg := Config{
		Region: n.region, View: n.views.View, Store: hookedStore{n.store, n}, Audit: n.audit, IsServer: func(netip.AddrPort) bool { return false },
		Sealed: func(context.Context) *fault.Error { return n.keys.sealed.Load() },
		Log:    slog.New(slog.NewTextHandler(n, nil)), Meter: noop.NewMeterProvider().Meter(""),
	}
	for _, change := range tune {
		change(&cfg)
	}
	var err error
	n.runner, err = New(cfg)
	n.check(err)
	runner := n.runner
	alive, crash := context.WithCancel(context.Background())
	n.crash = crash
	n.stop = testnode.Run(n.T, func(ctx context.Context) error {
		defer context.AfterFunc(ctx, crash)()
		return runner.Run(alive)
	})
	wait.For(n, time.Minute, "the term", func() bool { return n.runner.term.Load() != nil })
}

type hookedStore struct {
	*store.Store
	n *node
}

func (s hookedStore) Update(ctx context.Context, c store.Change) (*pb.Secret, record.Result, error) {
	hook := s.n.hook.Load()
	if hook == nil {
		return s.Store.Update(ctx, c)
	}
	if err := (*hook)(); err != nil {
		return nil, record.Result{}, err
	}
	m, res, err := s.Store.Update(ctx, c)
	if err := (*hook)(); err != nil {
		return nil, record.Result{}, err
	}
	return m, res, err
}

// at runs fn at a point of the next job: 1 is before its first update, 2 after it, and so on.
func (n *node) at(point int32, fn func() error) (reached *atomic.Bool) {
	var count atomic.Int32
	reached = &atomic.Bool{}
	n.hook.Store(new(func() error {
		if count.Add(1) != point {
			return nil
		}
		reached.Store(true)
		return fn()
	}))
	return reached
}

// The points of a rotation with an external method.
const (
	beforeInstall = 2
	beforeCommit  = 3
)

func (n *node) Write(line []byte) (int, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.log.Write(line)
}

func (n *node) audit(_ context.Context, e Event) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.events = append(n.events, e)
	return nil
}

func (n *node) wantAudited(method, name string) {
	n.Helper()
	n.mu.Lock()
	defer n.mu.Unlock()
	if !slices.ContainsFunc(n.events, func(e Event) bool { return e.Method == method && e.Secret.Name == name && !e.Started && e.Err == nil }) {
		n.Errorf("no %s of %s in %v", method, name, n.events)
	}
}

// wantHidden checks that some text is in neither the log nor the metadata of any secret.
func (n *node) wantHidden(text string) {
	n.Helper()
	n.mu.Lock()
	all := n.log.String()
	n.mu.Unlock()
	for s := range rotated(n.views.View()) {
		all += s.Message.String()
	}
	if strings.Contains(all, text) {
		n.Errorf("%q is visible in %s", text, all)
	}
}

func (n *node) check(err error) {
	n.Helper()
	if err != nil {
		n.Fatal(err)
	}
}

func (n *node) wantError(err error, text string) {
	n.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		n.Fatalf("got the error %v, want one with %q", err, text)
	}
}

func ref(name string) registry.Ref { return registry.RefTo(record.KindSecret, "", "", name) }

func (n *node) try(name string, edit func(*store.Draft) error) error {
	_, _, err := n.store.Update(n.Context(), store.Change{Ref: ref(name), Write: writeBy(record.Writer{Actor: "user"}), Edit: edit})
	return err
}

func (n *node) edit(name string, edit func(*store.Draft)) {
	n.Helper()
	n.check(n.try(name, func(d *store.Draft) error { edit(d); return nil }))
}

// configure sets the rotation settings, which are in text format.
func (n *node) configure(name, format string, args ...any) {
	n.Helper()
	n.check(n.try(name, func(d *store.Draft) error {
		d.Secret.Rotation = &pb.SecretRotation{}
		n.check(prototext.Unmarshal(fmt.Appendf(nil, format, args...), d.Secret.Rotation))
		return secretspec.Check(d.Secret)
	}))
}

type fields = map[string]string

// put merges fields into the current version.
func (n *node) put(name string, with fields) {
	n.Helper()
	n.check(n.try(name, func(d *store.Draft) error {
		current, err := d.Current(n.Context())
		if err != nil {
			current = &pb.SecretValue{}
		}
		_, err = d.AddWritten(n.Context(), merged(current, with), secretspec.Version(d.Secret, 0))
		return err
	}))
}

func (n *node) rollback(name string, version uint64) error {
	return n.try(name, func(d *store.Draft) error {
		if err := secretspec.CheckRollback(d.Secret, secretspec.Version(d.Secret, version), d.Now); err != nil {
			return err
		}
		value, err := d.Value(n.Context(), version)
		if err == nil {
			_, err = d.AddWritten(n.Context(), value, secretspec.Version(d.Secret, version))
		}
		return err
	})
}

func (n *node) request(req Request) (*pb.RotateSecretResponse, error) {
	return n.runner.term.Load().rotateNow(n.Context(), &req)
}

func (n *node) attempt(name string) error {
	_, err := n.request(Request{Name: name})
	return err
}

// rotate rotates a secret without a warning, and returns the new fields.
func (n *node) rotate(name string, overlap time.Duration) fields {
	n.Helper()
	resp, err := n.request(Request{Name: name, Overlap: &overlap})
	n.check(err)
	if len(resp.GetWarnings()) > 0 {
		n.Fatal(resp.GetWarnings())
	}
	return n.read(name, resp.GetSecret().GetStatus().GetVersion())
}

func (n *node) read(name string, version uint64) fields {
	n.Helper()
	for {
		value, _, err := n.store.Read(n.Context(), n.views.View(), ref(name), version)
		if !fault.Is(err, fault.Conflict) {
			n.check(err)
			return value.GetFields()
		}
	}
}

func (n *node) secret(name string) *pb.Secret {
	s, _ := n.views.View().Secret(ref(name).NamespaceKey, name)
	return s.Message
}

func (n *node) version(name string) uint64 { return n.secret(name).GetStatus().GetVersion() }

func (n *node) status(name string) *pb.SecretRotationStatus {
	return n.secret(name).GetStatus().GetRotation()
}

// settle waits until a secret has no work that is due.
func (n *node) settle(name string) {
	n.Helper()
	defer func() {
		if n.Failed() {
			n.Log(n.secret(name))
		}
	}()
	wait.For(n, time.Minute, "the work on "+name, func() bool {
		m := n.secret(name)
		return !reached(lifecycle.Earliest(rotationDue(m), retirementDue(m)), time.Now())
	})
}
