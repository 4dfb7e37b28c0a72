package link

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"supercluster/federation/link/shaper"
	"supercluster/test/testutil/bubble"
)

// path has a rule of a shaper that a test can change.
type path struct {
	drop  atomic.Bool
	delay atomic.Int64
}

func (p *path) rule(net.Addr) (bool, time.Duration) {
	return p.drop.Load(), time.Duration(p.delay.Load())
}

func TestShaper_Link(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		sim := newNetwork(t, 0)
		server := sim.config(east, time.Hour)
		conns := accepting(&server)
		socket, _ := sim.socket()
		var line path
		line.delay.Store(int64(40 * time.Millisecond))
		shaped := shaper.New(socket, line.rule)
		from, err := New(sim.config(west, time.Hour), shaped)
		if err != nil {
			t.Fatal(err)
		}
		sim.start = append(sim.start, func() { sim.stop = append(sim.stop, runEndpoint(t, from)) })
		_, to := sim.add(server)
		defer sim.run()()
		a, err := from.Dial(within(t, 5*time.Second), east, to)
		if err != nil {
			t.Fatal(err)
		}
		b := <-conns
		near, far := open(t, a, b, ClassCalls)
		began := time.Now()
		if err := near.Send(context.Background(), Message{}); err != nil {
			t.Fatal(err)
		}
		if _, err := far.Recv(within(t, time.Second)); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(began); took != 40*time.Millisecond {
			t.Errorf("one way took %v", took)
		}
		line.drop.Store(true)
		began = time.Now()
		<-a.Done()
		<-b.Done()
		if took := time.Since(began); took < 7*time.Second || took > 13*time.Second || shaped.Dropped() == 0 {
			t.Errorf("a cut was noticed after %v, %d datagrams dropped", took, shaped.Dropped())
		}
	})
}
