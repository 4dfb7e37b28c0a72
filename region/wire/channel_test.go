package wire

import (
	"bytes"
	"context"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/test/testutil/wait"
)

const patience = 20 * time.Second

func echo(_ context.Context, from string, payload []byte) ([]byte, error) {
	return append([]byte(from+" "), payload...), nil
}

func handle(method uint8, h Handler) func(*Wire) { return func(w *Wire) { w.Handle(method, h) } }

func TestCall_OverTheNetworkAndToSelf(t *testing.T) {
	m := newMesh(t, "n1", "n2")
	n1 := m.run(m.config("n1"), handle(2, echo))
	m.run(m.config("n2"), handle(2, echo))
	wait.For(t, patience, "n1 hears n2", func() bool { return len(n1.Alive()) == 2 })
	ctx := testContext(t, 20*time.Second)
	for _, node := range []string{"n1", "n2"} {
		got, err := n1.Call(ctx, node, 2, []byte("hi"))
		if err != nil || string(got) != "n1 hi" {
			t.Errorf("to %s: %q, %v", node, got, err)
		}
		if _, err := n1.Call(ctx, node, 9, nil); !fault.Is(err, fault.Unsupported) {
			t.Errorf("to %s, unknown method: %v", node, err)
		}
	}
	big := bytes.Repeat([]byte{'b'}, MaxPayload-8)
	if got, err := n1.Call(ctx, "n2", 2, big); err != nil || len(got) != len(big)+3 {
		t.Errorf("large call: %d bytes, %v", len(got), err)
	}
	if _, err := n1.Call(ctx, "n2", 2, make([]byte, MaxPayload+1)); !fault.Is(err, fault.TooLarge) {
		t.Errorf("call over the limit: %v", err)
	}
	if _, err := n1.Call(ctx, "n2", 2, make([]byte, MaxPayload)); !fault.Is(err, fault.TooLarge) {
		t.Errorf("answer over the limit: %v", err)
	}
	if _, err := n1.Call(ctx, "n7", 2, nil); !fault.Is(err, fault.NotFound) {
		t.Errorf("no member: %v", err)
	}
}

func TestCall_ErrorsKeepKindAndText(t *testing.T) {
	m := newMesh(t, "n1", "n2")
	n1 := m.run(m.config("n1"))
	m.run(m.config("n2"), handle(3, func(context.Context, string, []byte) ([]byte, error) {
		return nil, fault.Field("ttl", "must be positive").WithHint("try 10s").WithRevision(42)
	}))
	wait.For(t, patience, "n1 hears n2", func() bool { return len(n1.Alive()) == 2 })
	_, err := n1.Call(testContext(t, patience), "n2", 3, nil)
	e, ok := fault.As(err)
	if !ok || e.Kind != fault.Invalid || e.Field != "ttl" || e.Hint != "try 10s" || e.Revision != 42 {
		t.Errorf("%#v", err)
	}
}

func TestCall_InFlightIsBounded(t *testing.T) {
	m := newMesh(t, "n1", "n2")
	release := make(chan struct{})
	n1 := m.run(m.config("n1"))
	m.run(m.config("n2"), handle(3, func(ctx context.Context, _ string, _ []byte) ([]byte, error) {
		select {
		case <-release:
		case <-ctx.Done():
		}
		return nil, nil
	}))
	wait.For(t, patience, "n1 hears n2", func() bool { return len(n1.Alive()) == 2 })
	var calls sync.WaitGroup
	var mu sync.Mutex
	kinds := map[fault.Kind]int{}
	answered := 0
	ctx := testContext(t, 5*time.Second)
	for range maxServing + 40 {
		calls.Go(func() {
			_, err := n1.Call(ctx, "n2", 3, nil)
			mu.Lock()
			defer mu.Unlock()
			if err == nil {
				answered++
				return
			}
			kinds[fault.KindOf(err)]++
		})
	}
	wait.For(t, 2*time.Second, "calls over the bound are refused", func() bool {
		mu.Lock()
		defer mu.Unlock()
		return kinds[fault.Busy] == 40
	})
	if alive := n1.Alive(); len(alive) != 2 {
		t.Errorf("busy handlers must not look dead: %v", alive)
	}
	close(release)
	calls.Wait()
	if answered != maxServing {
		t.Errorf("%d answered, %v", answered, kinds)
	}
}

func TestCall_CallersTimeReachesTheHandler(t *testing.T) {
	m := newMesh(t, "n1", "n2")
	got := make(chan time.Duration, 1)
	n1 := m.run(m.config("n1"))
	m.run(m.config("n2"), handle(3, func(ctx context.Context, _ string, _ []byte) ([]byte, error) {
		d, _ := ctx.Deadline()
		got <- time.Until(d)
		<-ctx.Done()
		return nil, ctx.Err()
	}))
	wait.For(t, patience, "n1 hears n2", func() bool { return len(n1.Alive()) == 2 })
	if _, err := n1.Call(testContext(t, 300*time.Millisecond), "n2", 3, nil); !fault.Is(err, fault.Deadline) {
		t.Errorf("%v", err)
	}
	if d := <-got; d <= 0 || d > 300*time.Millisecond {
		t.Errorf("the handler had %v", d)
	}
}

func TestCall_UnderDelayAndDuplicates(t *testing.T) {
	m := newMesh(t, "n1", "n2")
	faults := &scripted{frame: shaky(rand.New(rand.NewPCG(1, 2)))}
	for _, name := range []string{"n1", "n2"} {
		cfg := m.config(name)
		cfg.Faults = faults
		m.run(cfg, handle(2, echo))
	}
	n1 := m.wires["n1"]
	wait.For(t, patience, "n1 hears n2", func() bool { return len(n1.Alive()) == 2 })
	var calls sync.WaitGroup
	for i := range maxServing / 2 {
		calls.Go(func() {
			payload := strings.Repeat("x", i)
			got, err := n1.Call(testContext(t, 3*time.Second), "n2", 2, []byte(payload))
			if err != nil || string(got) != "n1 "+payload {
				t.Errorf("call %d: %q, %v", i, got, err)
			}
		})
	}
	calls.Wait()
}

func TestCall_PeerRestartsOnTheSameAddress(t *testing.T) {
	m := newMesh(t, "n1", "n2")
	n1 := m.run(m.config("n1"))
	received := make(chan struct{})
	block := func(ctx context.Context, _ string, _ []byte) ([]byte, error) {
		close(received)
		<-ctx.Done()
		return nil, nil
	}
	w, err := New(m.config("n2"))
	if err != nil {
		t.Fatal(err)
	}
	w.Handle(2, block)
	stop := runWire(t, w)
	wait.For(t, patience, "n1 hears n2", func() bool { return len(n1.Alive()) == 2 })
	broken := make(chan error, 1)
	go func() {
		_, err := n1.Call(context.Background(), "n2", 2, nil)
		broken <- err
	}()
	select {
	case <-received:
	case err := <-broken:
		t.Fatalf("the call did not arrive: %v", err)
	}
	w.mu.Lock()
	for c := range w.conns {
		c.Close()
	}
	w.mu.Unlock()
	if err := <-broken; !fault.Is(err, fault.OutcomeUnknown) {
		t.Errorf("call that was cut: %v", err)
	}
	stop()
	wait.For(t, time.Second, "calls to nobody fail at once", func() bool {
		_, err := n1.Call(testContext(t, time.Second), "n2", 2, nil)
		return fault.Is(err, fault.Unavailable)
	})
	l, err := net.Listen("tcp", m.members["n2"])
	if err != nil {
		t.Fatal(err)
	}
	m.listeners["n2"] = l
	m.run(m.config("n2"), handle(2, echo))
	wait.For(t, 3*time.Second, "calls work again", func() bool {
		_, err := n1.Call(context.Background(), "n2", 2, nil)
		return err == nil
	})
}

func TestIPv6(t *testing.T) {
	l, err := net.Listen("tcp", "[::1]:0")
	if err != nil {
		t.Skipf("SKIP: no IPv6 on this machine: %v", err)
	}
	m := newMesh(t, "n1")
	m.listeners["n2"], m.members["n2"] = l, l.Addr().String()
	n1 := m.run(m.config("n1"))
	m.run(m.config("n2"), handle(2, echo))
	wait.For(t, patience, "n1 hears n2", func() bool { return len(n1.Alive()) == 2 })
	if _, err := n1.Call(testContext(t, patience), "n2", 2, nil); err != nil {
		t.Error(err)
	}
}

// Two packages that take the same number would answer each other's calls, and no decoder need notice.
func TestHandle_OneHandlerForAMethod(t *testing.T) {
	m := newMesh(t, "n1")
	w, err := New(m.config("n1"))
	if err != nil {
		t.Fatal(err)
	}
	w.Handle(8, echo)
	defer func() {
		if text, _ := recover().(string); !strings.Contains(text, "method 8 of the node channel has two handlers") {
			t.Errorf("a second handler: %q", text)
		}
	}()
	w.Handle(8, echo)
}

// The state arrives in requests and in responses, so one connection is enough.
func TestWorking_OverOneConnection(t *testing.T) {
	m := newMesh(t, "n1", "n2")
	for _, name := range []string{"n1", "n2"} {
		cfg := m.config(name)
		cfg.Faults = noDialFrom("n2")
		m.run(cfg)
	}
	for own, other := range map[string]string{"n1": "n2", "n2": "n1"} {
		w := m.wires[own]
		for _, working := range []bool{false, true, false} {
			m.wires[other].SetWorking(working)
			wait.For(t, patience, own+" knows whether "+other+" works", func() bool {
				got := w.OnlyWorking(w.Alive())
				return len(w.Alive()) == 2 && slices.Contains(got, own) && slices.Contains(got, other) == working
			})
		}
	}
}

type noDialFrom string

func (noDialFrom) Frame(string, string, Kind) Fault { return Fault{} }

func (n noDialFrom) Dial(from, _ string, _ Kind) error {
	if from == string(n) {
		return fault.New(fault.Unavailable, "no route")
	}
	return nil
}
