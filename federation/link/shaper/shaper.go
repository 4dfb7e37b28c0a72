package shaper

import (
	"container/heap"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"supercluster/internal/base/lifecycle"
)

// maxDelayed limits the delayed datagrams. Further ones are dropped, as by a router with a full queue.
const maxDelayed = 8192

// Rule decides whether a datagram to or from an address is dropped or delayed. It is called for each datagram, from several
// goroutines, and must be fast. The delay applies only to datagrams that are sent.
type Rule func(peer net.Addr) (drop bool, delay time.Duration)

// Socket drops and delays datagrams. Without a Rule to apply, use the bare socket, which is faster.
type Socket struct {
	net.PacketConn
	rule    Rule
	dropped atomic.Int64

	mu     sync.Mutex
	queue  datagrams
	next   uint64 // sequence number, which orders datagrams with equal times
	wake   chan struct{}
	timer  sync.WaitGroup
	runs   bool
	closed chan struct{}
	once   sync.Once
}

// New wraps a socket. A goroutine starts with the first delayed datagram and ends with Close.
func New(socket net.PacketConn, rule Rule) *Socket {
	return &Socket{PacketConn: socket, rule: rule, wake: make(chan struct{}, 1), closed: make(chan struct{})}
}

// Dropped returns the number of datagrams dropped by this socket.
func (s *Socket) Dropped() int64 { return s.dropped.Load() }

// WriteTo sends, delays or drops a datagram. It returns an error only if sending without a delay fails.
func (s *Socket) WriteTo(b []byte, to net.Addr) (int, error) {
	drop, delay := s.rule(to)
	switch {
	case drop:
		s.dropped.Add(1)
		return len(b), nil
	case delay <= 0:
		return s.PacketConn.WriteTo(b, to)
	}
	s.later(append([]byte(nil), b...), to, delay)
	return len(b), nil
}

// ReadFrom returns the next datagram that is not dropped.
func (s *Socket) ReadFrom(b []byte) (int, net.Addr, error) {
	for {
		n, from, err := s.PacketConn.ReadFrom(b)
		if err != nil {
			return n, from, err
		}
		if drop, _ := s.rule(from); !drop {
			return n, from, nil
		}
		s.dropped.Add(1)
	}
}

func (s *Socket) later(b []byte, to net.Addr, delay time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case <-s.closed:
		return
	default:
	}
	if len(s.queue) >= maxDelayed {
		s.dropped.Add(1)
		return
	}
	s.next++
	heap.Push(&s.queue, datagram{due: time.Now().Add(delay), order: s.next, body: b, to: to})
	if !s.runs {
		s.runs = true
		s.timer.Go(s.deliver)
	}
	if s.queue[0].order == s.next { // the timer must fire earlier
		lifecycle.Wake(s.wake)
	}
}

// deliver sends delayed datagrams when they are due, until the socket is closed.
func (s *Socket) deliver() {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		s.mu.Lock()
		pause := time.Hour
		for len(s.queue) > 0 {
			if pause = time.Until(s.queue[0].due); pause > 0 {
				break
			}
			d := heap.Pop(&s.queue).(datagram)
			s.mu.Unlock()
			_, _ = s.PacketConn.WriteTo(d.body, d.to) // UDP: an error is a lost datagram
			s.mu.Lock()
			pause = time.Hour
		}
		s.mu.Unlock()
		timer.Reset(pause)
		select {
		case <-timer.C:
		case <-s.wake:
		case <-s.closed:
			return
		}
	}
}

// Close closes the socket and drops the delayed datagrams.
func (s *Socket) Close() error {
	s.once.Do(func() {
		s.mu.Lock()
		close(s.closed)
		s.mu.Unlock()
	})
	err := s.PacketConn.Close()
	s.timer.Wait()
	return err
}

// SetReadBuffer lets quic-go set the buffer size of the wrapped socket.
func (s *Socket) SetReadBuffer(n int) error {
	if c, ok := s.PacketConn.(interface{ SetReadBuffer(int) error }); ok {
		return c.SetReadBuffer(n)
	}
	return nil
}

// SetWriteBuffer lets quic-go set the buffer size of the wrapped socket.
func (s *Socket) SetWriteBuffer(n int) error {
	if c, ok := s.PacketConn.(interface{ SetWriteBuffer(int) error }); ok {
		return c.SetWriteBuffer(n)
	}
	return nil
}

type datagram struct {
	due   time.Time
	order uint64
	body  []byte
	to    net.Addr
}

// datagrams is a heap ordered by time, then by sequence number.
type datagrams []datagram

func (d datagrams) Len() int { return len(d) }
func (d datagrams) Less(i, j int) bool {
	if !d[i].due.Equal(d[j].due) {
		return d[i].due.Before(d[j].due)
	}
	return d[i].order < d[j].order
}
func (d datagrams) Swap(i, j int) { d[i], d[j] = d[j], d[i] }
func (d *datagrams) Push(x any)   { *d = append(*d, x.(datagram)) }
func (d *datagrams) Pop() any {
	old := *d
	last := old[len(old)-1]
	old[len(old)-1] = datagram{}
	*d = old[:len(old)-1]
	return last
}
