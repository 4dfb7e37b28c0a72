//go:build full

package federation

import (
	"bytes"
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/test/testutil/bubble"
)

func TestRelay_Calls(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 40*time.Millisecond)
		defer w.close()
		var executed atomic.Int64
		w.forward = func(_ context.Context, c *ForwardedCall) ([]byte, error) {
			if executed.Add(1); c.Method == "denied" {
				return nil, fault.New(fault.Denied, "not for %s", c.OriginName)
			}
			return append([]byte(c.OriginName), c.Request...), nil
		}
		a, b, c, d := w.region("alpha"), w.region("beta"), w.region("gamma"), w.region("delta")
		w.mesh(a, b, c, d)
		for _, s := range []*site{a, b, c, d} {
			s.federate(a)
		}
		w.converge(15 * time.Second)
		call := func(method string, size int) error {
			request := bytes.Repeat([]byte{7}, size)
			response, err := d.fed().Homes().Forward(t.Context(), a.id, &ForwardedCall{Tenant: 1, Method: method, Request: request})
			if err == nil && string(response) != "delta"+string(request) {
				t.Errorf("the response is %.20q", response)
			}
			return err
		}
		cut := func(pairs ...*site) {
			for i := 0; i < len(pairs); i += 2 {
				w.cut(pairs[i], pairs[i+1])
			}
			time.Sleep(15 * time.Second) // virtual
		}

		cut(a, d)
		var all sync.WaitGroup
		for i := range 40 {
			all.Go(func() {
				if err := call("", i); err != nil {
					t.Error(err)
				}
			})
		}
		if all.Wait(); executed.Load() != 40 {
			t.Errorf("40 calls through two relays were executed %d times", executed.Load())
		}
		if err := call("denied", 0); !fault.Is(err, fault.Denied) || !strings.Contains(err.Error(), "not for delta") {
			t.Errorf("the home's error arrives as %v", err)
		}
		cut(a, c, b, d)
		if err := call("", 1<<20); err != nil {
			t.Errorf("through a chain of two relays: %v", err)
		}
		cut(a, b)
		began := time.Now()
		if err := call("", 0); !fault.Is(err, fault.Unavailable) || !strings.Contains(err.Error(), "nothing was changed") || time.Since(began) > time.Second {
			t.Errorf("without a path: %v after %v", err, time.Since(began))
		}
	})
}
