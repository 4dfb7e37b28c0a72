package link

import (
	"context"
	"encoding/binary"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"supercluster/federation/link/protocol"
	"supercluster/internal/base/fault"
	"supercluster/test/testutil/bubble"
)

func quantile(sorted []time.Duration, q float64) time.Duration {
	return sorted[int(q*float64(len(sorted)-1))].Round(time.Millisecond)
}

// lag sends 100 messages per second, over several connections in turn. It returns the sorted times after which each message
// and all before it had arrived.
func lag(t *testing.T, rtt time.Duration, loss float64, d time.Duration, conns int, twice bool) []time.Duration {
	const every = 10 * time.Millisecond
	sim := newNetwork(t, rtt)
	a, b := sim.config(west, 2*d), sim.config(east, 2*d)
	accepted := accepting(&b)
	from, _ := sim.add(a)
	_, to := sim.add(b)
	defer sim.run()()
	got := &orderly{sent: make([]time.Time, d/every), have: map[int]bool{}, done: make(chan struct{})}
	var streams []*Stream
	for range conns {
		c, err := from.Dial(within(t, 5*time.Second), east, to)
		if err != nil {
			t.Fatal(err)
		}
		near, far := open(t, c, <-accepted, ClassConfig)
		streams = append(streams, near)
		go got.receive(far)
	}
	random := os.Getenv("LINK_MEASURE") != ""
	if random {
		sim.router.set(func(r *router) { r.loss = loss })
	}
	for i := range got.sent {
		if spacing := int(1/loss) + 1; !random && i%spacing == spacing/2 {
			sim.router.set(func(r *router) { r.next = true })
		}
		m := Message{Type: 1, Body: noise(400)}
		binary.BigEndian.PutUint32(m.Body, uint32(i))
		got.send(i)
		if err := streams[i%conns].Send(within(t, 10*time.Second), m); err != nil {
			t.Fatal(err)
		}
		if twice {
			streams[(i+1)%conns].SendDuplicate(m, conns > 1)
		}
		time.Sleep(every)
	}
	<-got.done
	slices.Sort(got.lags)
	return got.lags
}

// orderly records for each message when it and all before it had arrived.
type orderly struct {
	mu   sync.Mutex
	sent []time.Time
	have map[int]bool
	lags []time.Duration
	done chan struct{}
}

func (o *orderly) send(i int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.sent[i] = time.Now()
}

func (o *orderly) receive(s *Stream) {
	for {
		m, err := s.Recv(context.Background())
		if err != nil {
			return
		}
		o.take(int(binary.BigEndian.Uint32(m.Body)))
	}
}

func (o *orderly) take(i int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if i >= len(o.lags) {
		o.have[i] = true
	}
	for o.have[len(o.lags)] {
		delete(o.have, len(o.lags))
		o.lags = append(o.lags, time.Since(o.sent[len(o.lags)]))
		if len(o.lags) == len(o.sent) {
			close(o.done)
		}
	}
}

// An invalid datagram at most closes the connection of the peer that sent it, and costs no memory beyond the limits.
func TestDuplicates_Invalid(t *testing.T) {
	const more, zstd = 1, 2                                            // flags
	frame := func(length, size int, flags uint8, body string) []byte { // for stream 0
		b := binary.BigEndian.AppendUint32([]byte{0}, uint32(length))
		b = binary.BigEndian.AppendUint32(b, uint32(size))
		return append(append(b, 0, flags, 0, 0), body...)
	}
	codec, err := protocol.NewCodec(1 << 20)
	if err != nil {
		t.Fatal(err)
	}
	defer codec.Close()
	packed, ok := codec.Pack(make([]byte, 64<<10))
	if !ok {
		t.Fatal("zeros do not compress")
	}
	for _, x := range []struct {
		name     string
		datagram []byte
		want     fault.Kind // Internal: the connection stays open
	}{
		{"empty", []byte{}, fault.Corrupt},
		{"half a stream id", []byte{0xc0}, fault.Corrupt},
		{"no such stream", []byte{0x3f, 1, 2, 3}, fault.Internal},
		{"no message", []byte{0}, fault.Internal},
		{"half a header", []byte{0, 0, 0, 0}, fault.Corrupt},
		{"half a body", frame(10, 10, 0, "half"), fault.Corrupt},
		{"more to come", frame(4, 8, more, "half"), fault.Corrupt},
		{"unknown flag", frame(4, 4, 1<<7, "body"), fault.Unsupported},
		{"large when unpacked", frame(len(packed), 64<<10, zstd, string(packed)), fault.TooLarge},
	} {
		t.Run(x.name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				_, a, b, end := pair(t, 40*time.Millisecond)
				defer end()
				near, far := open(t, a, b, ClassConfig)
				if id := near.raw.StreamID(); len(x.datagram) > 1 && x.datagram[0] == 0 {
					x.datagram[0] = byte(id)
				}
				if err := a.raw.SendDatagram(x.datagram); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Second)
				if x.want != fault.Internal {
					if err := b.Err(); fault.KindOf(err) != x.want {
						t.Errorf("the connection ended with %v, want %v", err, x.want)
					}
					return
				}
				if err := near.Send(within(t, time.Second), Message{Type: 7}); err != nil {
					t.Fatal(err)
				}
				if m, err := far.Recv(within(t, time.Second)); err != nil || m.Type != 7 || m.Duplicate {
					t.Errorf("after it came %+v, %v", m, err)
				}
			})
		})
	}
}

// While nobody calls Recv, the number of waiting duplicates is bounded, and the stream remains usable. Received duplicates
// are marked. None are sent if the message is too large, the path is short, or the peer does not accept datagrams.
func TestDuplicates_BoundedAndMarked(t *testing.T) {
	for _, x := range []struct {
		name        string
		rtt         time.Duration
		noDatagrams bool
		size        int
		want        bool
	}{
		{"far", 100 * time.Millisecond, false, 100, true},
		{"compressed", 100 * time.Millisecond, false, maxDuplicated, true},
		{"too long", 100 * time.Millisecond, false, maxDuplicated + 1, false},
		{"near", 10 * time.Millisecond, false, 100, false},
		{"a peer without datagrams", 100 * time.Millisecond, true, 100, false},
	} {
		t.Run(x.name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				_, a, b, end := pair(t, x.rtt)
				defer end()
				a.datagrams = a.datagrams && !x.noDatagrams
				near, far := open(t, a, b, ClassConfig)
				for range 1000 {
					near.SendDuplicate(Message{Type: 3, Body: make([]byte, x.size)}, true)
					time.Sleep(time.Millisecond)
				}
				time.Sleep(time.Second)
				waiting := len(far.arrivedDuplicates)
				if (waiting > 0) != x.want || waiting > duplicatesAhead {
					t.Errorf("%d duplicates wait", waiting)
				}
				for range waiting {
					if m, err := far.Recv(within(t, time.Second)); err != nil || !m.Duplicate || m.Type != 3 || len(m.Body) != x.size {
						t.Fatalf("a duplicate came as %+v, %v", m, err)
					}
				}
				if err := near.Send(within(t, time.Second), Message{Type: 4}); err != nil {
					t.Fatal(err)
				}
				if m, err := far.Recv(within(t, time.Second)); err != nil || m.Duplicate || m.Type != 4 {
					t.Errorf("%+v, %v", m, err)
				}
			})
		})
	}
}

// A batch that exceeds its limit is dropped whole. The next one is sent.
func TestDuplicates_BatchDroppedWhole(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, a, b, end := pair(t, 400*time.Millisecond)
		defer end()
		near, far := open(t, a, b, ClassConfig)
		for i, step := range []struct{ send, come int }{{3, 3}, {4, 0}, {3, 3}} {
			for range step.send {
				near.SendDuplicate(Message{Body: noise(300)}, false)
			}
			time.Sleep(time.Second)
			if got := len(far.arrivedDuplicates); got != step.come {
				t.Errorf("batch %d: %d duplicates of %d came, not %d", i, got, step.send, step.come)
			}
			for range len(far.arrivedDuplicates) {
				<-far.arrivedDuplicates
			}
		}
	})
}

// While messages are queued, no duplicates are sent.
func TestDuplicates_NotWhileQueued(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, a, b, end := pair(t, 400*time.Millisecond)
		defer end()
		near, far := open(t, a, b, ClassConfig)
		if err := near.Send(within(t, time.Second), Message{Body: noise(1 << 20)}); err != nil { // it takes several round trips
			t.Fatal(err)
		}
		near.SendDuplicate(Message{Body: noise(300)}, true)
		if m, err := far.Recv(within(t, 20*time.Second)); err != nil || m.Duplicate {
			t.Fatalf("first came a duplicate (%t), %v", m.Duplicate, err)
		}
		near.SendDuplicate(Message{Body: noise(300)}, true)
		time.Sleep(time.Second)
		if n := len(far.arrivedDuplicates); n != 1 {
			t.Errorf("%d duplicates came, not the second alone", n)
		}
	})
}

func TestBatchLimits(t *testing.T) {
	for _, x := range []struct {
		rtt       time.Duration
		otherConn bool
		delay     time.Duration
		room      int
	}{
		{minDuplicateRTT - 1, true, 0, 0},
		{minDuplicateRTT, true, 5 * time.Millisecond, 1310},
		{300 * time.Millisecond, true, 75 * time.Millisecond, 19660},
		{300 * time.Millisecond, false, 75 * time.Millisecond, maxDatagram},
		{10 * time.Second, true, maxBatchDelay, 26214},
	} {
		if delay, room := batchLimits(x.rtt, x.otherConn); delay != x.delay || room != x.room {
			t.Errorf("%v, other connection %t: %v, %d bytes; not %v, %d", x.rtt, x.otherConn, delay, room, x.delay, x.room)
		}
	}
}
