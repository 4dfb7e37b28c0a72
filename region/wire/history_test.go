package wire

import (
	"context"
	"strings"
	"testing"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/region/noderpc"
	"supercluster/test/testutil/wait"
)

// namedHistory rejects nodes that tell another history.
type namedHistory string

func (h namedHistory) Own() []byte { return []byte(h) }

func (h namedHistory) Check(_ context.Context, m Meeting) error {
	if m.History != nil && string(m.History) != string(h) && h != "careless" {
		return fault.New(fault.Denied, "%s rejects %s", h, m.History)
	}
	return nil
}

func TestHistories(t *testing.T) {
	m := newMesh(t, "a1", "a2", "careless", "earlier")
	nodes := map[string]*Wire{"earlier": m.run(m.config("earlier"))}
	for name, history := range map[string]namedHistory{"a1": "a", "a2": "a", "careless": "careless"} {
		nodes[name] = m.run(m.config(name), func(w *Wire) { w.CompareHistories(history) })
	}
	for _, pair := range [][2]string{{"a1", "a2"}, {"a1", "earlier"}, {"earlier", "a1"}} {
		wait.For(t, 30*time.Second, pair[0]+" calls "+pair[1], func() bool {
			_, err := nodes[pair[0]].Call(testContext(t, time.Second), pair[1], noderpc.Liveness, nil)
			return err == nil
		})
	}
	for _, pair := range [][2]string{{"a1", "careless"}, {"careless", "a1"}} {
		for _, kind := range []Kind{KindRaft, KindSnapshot, KindNode} {
			_, _, err := nodes[pair[0]].dial(testContext(t, 30*time.Second), pair[1], kind)
			if !fault.Is(err, fault.Denied) || !strings.Contains(err.Error(), "a rejects careless") {
				t.Errorf("%v, %v: %v", pair, kind, err)
			}
		}
	}
	if _, history, err := nodes["careless"].ProbeHistory(testContext(t, 30*time.Second), "a1"); err != nil || string(history) != "a" {
		t.Errorf("a probe gives %q, %v", history, err)
	}
}
