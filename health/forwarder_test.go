package health

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/test/testutil/bubble"
)

// nodeChannel is a node channel to one other node, with a delay per message.
type nodeChannel struct {
	mu          sync.Mutex
	delay       time.Duration
	inFlight    int
	maxInFlight int
	messages    []int // targets in each
	largest     int
	answer      func(req *pb.HeartbeatRequest) ([]uint32, error)
}

func (p *nodeChannel) call(_ context.Context, _ string, _ uint8, payload []byte) ([]byte, error) {
	var req pb.HeartbeatRequest
	if err := proto.Unmarshal(payload[1:], &req); err != nil {
		return nil, err
	}
	p.mu.Lock()
	p.inFlight++
	p.maxInFlight = max(p.maxInFlight, p.inFlight)
	p.messages = append(p.messages, len(req.GetTargets()))
	p.largest = max(p.largest, len(payload))
	p.mu.Unlock()
	time.Sleep(p.delay)
	p.mu.Lock()
	p.inFlight--
	p.mu.Unlock()
	unknown, err := p.answer(&req)
	if err != nil {
		return nil, err
	}
	return proto.Marshal(&pb.HeartbeatResponse{Unknown: unknown})
}

// remoteOwner starts a node that owns no check: all belong to n2.
func remoteOwner(t *testing.T, p *nodeChannel) *Runner {
	n := New(Config{
		Views: newRegion(t), Node: "n1", Alive: func() []string { return []string{"n2"} }, Call: p.call,
		Propose: nil,
	})
	t.Cleanup(run(t, n))
	synctest.Wait()
	return n
}

// odd answers that the instances with odd names are unknown.
func odd(req *pb.HeartbeatRequest) (unknown []uint32, err error) {
	for i, t := range req.GetTargets() {
		if last := t.GetInstance()[len(t.GetInstance())-1]; (last-'0')%2 == 1 {
			unknown = append(unknown, uint32(i))
		}
	}
	return unknown, nil
}

// TestForwarder_Batches: heartbeats that queue while a message is in flight share the next one, and each caller gets
// its own answer.
func TestForwarder_Batches(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := &nodeChannel{delay: 100 * time.Millisecond, answer: odd}
		n := remoteOwner(t, p)
		const callers = 300
		var wg sync.WaitGroup
		start := time.Now()
		for i := range callers {
			wg.Go(func() {
				targets := []*pb.HeartbeatTarget{{Instance: "0"}, {Instance: fmt.Sprint(i)}, {Instance: "1"}}
				want := "[2]"
				if i%2 == 1 {
					want = "[1 2]"
				}
				unknown, err := n.Heartbeat(t.Context(), targets)
				if err != nil || fmt.Sprint(unknown) != want {
					t.Errorf("caller %d: %v, %v, want %s", i, unknown, err, want)
				}
			})
			if i == 0 {
				synctest.Wait() // its message is in flight
			}
		}
		wg.Wait()
		if took := time.Since(start); took != 200*time.Millisecond {
			t.Errorf("it took %v, want two messages' time", took)
		}
		if p.maxInFlight != 1 || len(p.messages) != 2 {
			t.Errorf("messages of %v targets, %d at a time", p.messages, p.maxInFlight)
		}
	})
}

// TestForwarder_Bounds: messages and the queue are bounded.
func TestForwarder_Bounds(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := &nodeChannel{delay: time.Second, answer: odd}
		n := remoteOwner(t, p)
		call := func() []*pb.HeartbeatTarget {
			targets := make([]*pb.HeartbeatTarget, maxTargets)
			for i := range targets {
				targets[i] = &pb.HeartbeatTarget{Instance: fmt.Sprint(i), Output: strings.Repeat("x", 100)}
			}
			return targets
		}()
		var wg sync.WaitGroup
		var mu sync.Mutex
		busy := 0
		for range 8 {
			wg.Go(func() {
				unknown, err := n.Heartbeat(t.Context(), call)
				switch {
				case fault.Is(err, fault.Busy):
					mu.Lock()
					busy++
					mu.Unlock()
				case err != nil || len(unknown) != maxTargets/2 || unknown[0] != 1 || unknown[len(unknown)-1] != maxTargets-1:
					t.Errorf("%d unknown, %v", len(unknown), err)
				}
			})
		}
		wg.Wait()
		if busy < 3 || busy > 4 {
			t.Errorf("%d of 8 calls found the queue full", busy)
		}
		if p.largest > maxMessageBytes+1 {
			t.Errorf("a message of %d bytes", p.largest)
		}
	})
}

// TestForwarder_Failures: a failed call and an invalid answer are errors to the caller, and later heartbeats are sent
// again.
func TestForwarder_Failures(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := &nodeChannel{answer: odd}
		n := remoteOwner(t, p)
		target := []*pb.HeartbeatTarget{{Instance: "1"}}
		for name, answer := range map[string]func(*pb.HeartbeatRequest) ([]uint32, error){
			"the node is gone": func(*pb.HeartbeatRequest) ([]uint32, error) { return nil, fault.New(fault.Unavailable, "gone") },
			"index too large":  func(*pb.HeartbeatRequest) ([]uint32, error) { return []uint32{1}, nil },
		} {
			p.answer = answer
			if _, err := n.Heartbeat(t.Context(), target); !fault.Is(err, fault.Unavailable) {
				t.Errorf("%s: %v", name, err)
			}
		}
		p.answer = odd
		if unknown, err := n.Heartbeat(t.Context(), target); err != nil || len(unknown) != 1 {
			t.Errorf("%v, %v", unknown, err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		p.delay = time.Minute
		time.AfterFunc(time.Second, cancel)
		if _, err := n.Heartbeat(ctx, target); !fault.Is(err, fault.Canceled) {
			t.Errorf("canceled: %v", err)
		}
	})
}

// TestForwarder_OwnerIsBehind: a heartbeat right after a registration is not lost if the owner of the check has not
// applied the registration yet.
func TestForwarder_OwnerIsBehind(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		caughtUp, delivered := time.Now().Add(adoptTimeout+time.Second), false
		n := remoteOwner(t, &nodeChannel{answer: func(req *pb.HeartbeatRequest) (unknown []uint32, err error) {
			for i, target := range req.GetTargets() {
				if target.GetInstance() == "none" || time.Now().Before(caughtUp) {
					unknown = append(unknown, uint32(i))
				} else {
					delivered = true
				}
			}
			return unknown, nil
		}})
		n.cfg.Views.(*region).register(ttlInstance("web", "new", 10))
		targets := []*pb.HeartbeatTarget{{Service: "web", Instance: "new"}, {Service: "web", Instance: "none"}}
		short, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
		defer cancel()
		for _, ctx := range []context.Context{short, t.Context()} {
			if unknown, err := n.Heartbeat(ctx, targets); err != nil || ctx.Err() != nil || fmt.Sprint(unknown) != "[1]" || delivered {
				t.Errorf("while the owner stays behind: unknown %v, error %v, context %v, delivered %t", unknown, err, ctx.Err(), delivered)
			}
		}
		if unknown, err := n.Heartbeat(t.Context(), targets); err != nil || fmt.Sprint(unknown) != "[1]" || !delivered {
			t.Errorf("unknown %v, error %v, delivered %t", unknown, err, delivered)
		}
	})
}

func TestForwarder_AFailedResendKeepsTheAnswer(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		calls := 0
		n := remoteOwner(t, &nodeChannel{answer: func(*pb.HeartbeatRequest) ([]uint32, error) {
			if calls++; calls > 1 {
				return nil, fault.New(fault.Unavailable, "the node is gone")
			}
			return []uint32{0, 1}, nil
		}})
		n.cfg.Views.(*region).register(ttlInstance("web", "new", 10))
		targets := []*pb.HeartbeatTarget{{Service: "web", Instance: "new"}, {Service: "web", Instance: "none"}}
		if unknown, err := n.Heartbeat(t.Context(), targets); err != nil || fmt.Sprint(unknown) != "[1]" || calls < 2 {
			t.Errorf("unknown %v, error %v after %d calls", unknown, err, calls)
		}
	})
}
