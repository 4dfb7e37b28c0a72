//go:build integration

package federation

import (
	"context"
	"testing"
	"time"

	"supercluster/federation/rpc"
	"supercluster/region/record"
	"supercluster/test/testutil/bubble"
)

func TestJoin_FloodIsBounded(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 20*time.Millisecond)
		defer w.close()
		a, b, c := w.region("alpha"), w.region("beta"), w.region("gamma")
		w.mesh(a, b)
		a.federate(a)
		b.federate(a)
		w.converge(10*time.Second, a, b)
		ctx := context.Background()
		open := 0
		for range 12 { // they say nothing
			conn, err := c.fed().endpoint.DialJoin(ctx, a.id, a.servers[0].address)
			if err != nil {
				continue
			}
			open++
			defer conn.Close(nil)
		}
		time.Sleep(100 * time.Millisecond)
		joining := 0
		for _, conn := range a.fed().endpoint.Conns() {
			if conn.Peer().Region == ([16]byte{}) && !conn.Dialed() {
				joining++
			}
		}
		if open == 0 || joining > 4 {
			t.Errorf("%d connections were opened, %d are being served", open, joining)
		}
		inv := invite(t, a)
		if _, err := c.fed().Admin().Accept(ctx, inv, record.Writer{Actor: "ada"}); err == nil {
			t.Error("one more region could join at once")
		}
		a.put(config("app"), "meanwhile")
		w.converge(2*time.Second, a, b)
		time.Sleep(rpc.Timeout + time.Second)
		if _, err := c.fed().Admin().Accept(ctx, inv, record.Writer{Actor: "ada"}); err != nil {
			t.Errorf("after the flood: %v", err)
		}
	})
}
