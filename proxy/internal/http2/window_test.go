package http2

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"supercluster/proxy/internal/message"
)

func TestWindowsGrowWithTheLink(t *testing.T) {
	const size, leastRate = 64 << 20, 20e6
	for _, direction := range []string{"/upload", "/download"} {
		run(t, func(r *rig) {
			r.serve = func(q *message.Request) *message.Response {
				if q.Target == "/download" {
					return respondWith(newZeros(size))
				}
				equal(r, "error of the upload", copyBody(io.Discard, q.Body), nil)
				return respondWith(nil)
			}
			var body message.Body
			if direction == "/upload" {
				body = newZeros(size)
			}
			began, call := time.Now(), r.send(r.connect(200*time.Millisecond), direction, body)
			defer call.Close()
			var res message.Response
			equal(r, "error", call.Receive(&res), nil)
			equal(r, "error of the download", copyBody(io.Discard, res.Body), nil)
			rate := size / time.Since(began).Seconds()
			r.Logf("%s: %.0f MB/s", direction, rate/1e6)
			equal(r, "fast enough", rate >= leastRate, true)
		})
	}
}

func TestWindowFollowsItsReader(t *testing.T) {
	run(t, func(r *rig) {
		r.serve = func(*message.Request) *message.Response { return respondWith(newZeros(1 << 40)) }
		call := r.send(r.connect(200*time.Millisecond), "/", nil)
		defer call.Close()
		var res message.Response
		equal(r, "error", call.Receive(&res), nil)
		read := func(bytes int, pause time.Duration) {
			for ; bytes > 0; time.Sleep(pause) {
				piece, err := res.Body.Next()
				if err != nil {
					r.Fatal(err)
				}
				bytes -= len(piece)
			}
		}
		read(2<<20, time.Second)
		equal(r, "borrowed for a slow reader", borrowed.Load(), 0)
		read(16<<20, 0)
		equal(r, "borrowed for a fast reader", borrowed.Load() > 4<<20, true)
		read(96<<20, time.Second)
		equal(r, "borrowed once it is slow again", borrowed.Load(), 0)
	})
}

func TestPausedDownloadFromSidecarNeedsNoBudget(t *testing.T) {
	run(t, func(r *rig) {
		const size = 32 << 20
		r.serve = func(*message.Request) *message.Response { return respondWith(newZeros(size)) }
		b := r.connect(2 * time.Millisecond)
		b.StandIn()
		call := r.send(b, "/", nil)
		defer call.Close()
		var res message.Response
		equal(r, "error", call.Receive(&res), nil)
		for read := 0; read < size/2; {
			piece, err := res.Body.Next()
			if err != nil {
				r.Fatal(err)
			}
			read += len(piece)
		}
		borrowed.Add(budgetBytes + reserveBytes)
		defer borrowed.Add(-budgetBytes - reserveBytes)
		time.Sleep(time.Minute)
		inspect(&b.conn, func() { equal(r, "holds at most its first window", call.held <= freeWindow, true) })
		equal(r, "error of the download", copyBody(io.Discard, res.Body), nil)
	})
}

func TestUnreadStreamsDoNotBlockTheirConnection(t *testing.T) {
	run(t, func(r *rig) {
		r.serve = func(q *message.Request) *message.Response {
			switch q.Target {
			case "/echo":
				return respondWith(q.Body)
			case "/download":
				return respondWith(newZeros(1 << 30))
			}
			return hang(q)
		}
		b := r.connect(0)
		for range 200 {
			defer r.send(b, "/unread", newZeros(1<<30)).Close()
		}
		for range 20 {
			defer r.send(b, "/download", nil).Close()
		}
		synctest.Wait()
		body, err := result(r.send(b, "/echo", newZeros(200_000)))
		equal(r, "error", err, nil)
		equal(r, "echoed bytes", len(body), 200_000)
	})
}

func TestExhaustedBudgetSlowsUploadsAndFailsNone(t *testing.T) {
	run(t, func(r *rig) {
		borrowed.Add(budgetBytes)
		defer borrowed.Add(-budgetBytes)
		resume := make(chan struct{})
		r.serve = func(q *message.Request) *message.Response {
			<-resume
			equal(r, "error of an upload", copyBody(io.Discard, q.Body), nil)
			return respondWith(nil)
		}
		socket, client := r.dial(0)
		b := NewBackend(socket, 0, MaxStreams, nil)
		var calls []*Call
		for range 100 {
			calls = append(calls, r.send(b, "/", newZeros(100_000)))
		}
		synctest.Wait()
		inspect(&client.conn, func() { equal(r, "held bytes", client.buffered <= freeBytes && client.buffered > freeBytes/2, true) })
		r.expectOK(b)
		close(resume)
		for _, call := range calls {
			_, err := result(call)
			equal(r, "error", err, nil)
		}
	})
}

func TestLeftoverWindowCannotExceedTheBudget(t *testing.T) {
	run(t, func(r *rig) {
		r.serve = func(q *message.Request) *message.Response {
			if q.Target != "/large" {
				return hang(q)
			}
			_ = copyBody(io.Discard, q.Body)
			return respondWith(nil)
		}
		socket, client := r.dial(200 * time.Millisecond)
		b := NewBackend(socket, 0, MaxStreams, nil)
		_, err := result(r.send(b, "/large", newZeros(8<<20)))
		equal(r, "error", err, nil)
		inspect(&client.conn, func() { equal(r, "a large window is left", client.window > 4*freeBytes, true) })
		borrowed.Add(budgetBytes + reserveBytes)
		defer borrowed.Add(-budgetBytes - reserveBytes)
		for range 100 {
			defer r.send(b, "/unread", newZeros(1<<20)).Close()
		}
		time.Sleep(time.Second)
		inspect(&client.conn, func() { equal(r, "held bytes are within the limit", client.buffered <= freeBytes, true) })
	})
}

func TestBorrowLeavesSomethingForOthers(t *testing.T) {
	defer borrowed.Store(0)
	for range 32 {
		equal(t, "a window can grow", borrow(maxWindow) > freeWindow, true)
	}
	for range 1000 {
		borrow(maxWindow)
	}
	equal(t, "within the budget", borrowed.Load() <= budgetBytes, true)
}

func TestLoansEndWithTheirBurst(t *testing.T) {
	run(t, func(r *rig) {
		r.serve = func(q *message.Request) *message.Response {
			_ = copyBody(io.Discard, q.Body)
			return hang(q)
		}
		b, resume := r.connect(200*time.Millisecond), make(chan struct{})
		defer close(resume)
		defer r.send(b, "/ended", newZeros(8<<20)).Close()
		defer r.send(b, "/open", paused{newZeros(8 << 20), resume}).Close()
		time.Sleep(700 * time.Millisecond)
		equal(r, "borrowed during the bursts", borrowed.Load() > 4<<20, true)
		time.Sleep(5 * time.Second)
		equal(r, "borrowed after them", borrowed.Load(), 0)
	})
}

// paused is a body that waits at its end, and then continues without one.
type paused struct {
	*zeros
	resume <-chan struct{}
}

func (p paused) Next() ([]byte, error) {
	if p.left.Load() == 0 {
		<-p.resume
		p.left.Store(1 << 40)
	}
	piece, _ := p.zeros.Next()
	return piece, nil
}

func TestReclaimedWindowUsesOnlyTheReserve(t *testing.T) {
	t.Run("budget", func(t *testing.T) { testReclaimedWindow(t, budgetBytes, nil) })
	t.Run("reserve", func(t *testing.T) { testReclaimedWindow(t, budgetBytes+reserveBytes, ErrNoMemory) })
}

// testReclaimedWindow resumes a response with a large window after others have taken some bytes.
func testReclaimedWindow(t *testing.T, taken int64, want error) {
	run(t, func(r *rig) {
		resume := make(chan struct{})
		r.serve = func(*message.Request) *message.Response { return respondWith(paused{newZeros(8 << 20), resume}) }
		call := r.send(r.connect(200*time.Millisecond), "/", nil)
		defer call.Close()
		equal(r, "error", call.Receive(new(message.Response)), nil)
		for read := 0; read < 8<<20 && !r.Failed(); {
			piece, err := call.Next()
			read += len(piece)
			equal(r, "error", err, nil)
		}
		time.Sleep(5 * time.Second)
		borrowed.Add(taken)
		defer borrowed.Add(-taken)
		close(resume)
		time.Sleep(time.Second)
		inspect(call.conn, func() {
			equal(r, "held bytes are within the limit", call.held <= freeWindow+maxFrameBytes, want != nil)
		})
		inspect(call.conn, func() { equal(r, "error", call.err, want) })
	})
}
