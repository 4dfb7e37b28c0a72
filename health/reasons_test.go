package health

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/bubble"
)

func TestReasons_OfHeartbeats(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, _, n := singleNode(t)
		r.register(ttlInstance("web", "1", 20))
		synctest.Wait()
		say := func(h pb.Health, output string) {
			heartbeat(t, n, &pb.HeartbeatTarget{Service: "web", Instance: "1", Health: h, Output: output})
		}
		expect := func(after time.Duration, h pb.Health, output string) {
			t.Helper()
			time.Sleep(after)
			synctest.Wait()
			if r.health("web", "1") != h || r.output("web", "1") != output {
				t.Errorf("%v %q, want %v %q", r.health("web", "1"), r.output("web", "1"), h, output)
			}
		}
		say(critical, "disk is full")
		expect(0, critical, "disk is full")
		say(critical, "queue is gone")
		expect(time.Second, critical, "queue is gone")

		r.counts()
		for i := range 300 {
			say(critical, fmt.Sprint("attempt ", i))
			time.Sleep(100 * time.Millisecond)
		}
		expect(4*time.Second, critical, "attempt 299")
		if _, writes := r.counts(); writes > 11 {
			t.Errorf("%d writes in 30 s", writes)
		}
		expect(20*time.Second, critical, "no heartbeat for 20s")

		say(critical, "a reason that waits for its turn")
		say(passing, "well")
		say(passing, "still well")
		expect(5*time.Second, passing, "well")
	})
}

func TestReasons_OfProbes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, output := newRegion(t), atomic.Value{}
		output.Store("connection refused")
		n := r.node("n1")
		n.probe = func(context.Context, target, io.Closer) outcome { return failed("%s", output.Load()) }
		t.Cleanup(run(t, n))
		r.register(tcpInstance("web", "1", 1))
		time.Sleep(time.Minute)
		output.Store("timed out")
		time.Sleep(2 * time.Second)
		synctest.Wait()
		if _, writes := r.counts(); writes != 2 || r.output("web", "1") != "timed out" {
			t.Errorf("%d writes, output %q", writes, r.output("web", "1"))
		}
	})
}

func TestHeartbeat_WithoutTTLCheck(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, _, n := singleNode(t)
		r.register(tcpInstance("web", "1", 1))
		synctest.Wait()
		if unknown := heartbeat(t, n, &pb.HeartbeatTarget{Service: "web", Instance: "1", Health: critical}); len(unknown) != 1 {
			t.Error("a heartbeat that no check takes was accepted")
		}
	})
}

func TestProbe_BrokenBody(t *testing.T) {
	for _, tt := range []struct {
		name, response string
		hold           bool
		want           pb.Health
		output         string
	}{
		{"never comes", "HTTP/1.1 200 OK\r\nContent-Length: 40\r\n\r\n", true, critical, "200 OK, but reading the body timed out after 500ms"},
		{"of a warning", "HTTP/1.1 429 Busy\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n", true, critical, "reading the body timed out"},
		{"cut short", "HTTP/1.1 200 OK\r\nContent-Length: 40\r\n\r\nok", false, critical, "the body is incomplete"},
		{"ends with the connection", "HTTP/1.0 200 OK\r\n\r\nok", false, passing, "200 OK: ok"},
		{"longer than is read", "HTTP/1.1 200 OK\r\nContent-Length: 99999\r\n\r\n" + strings.Repeat("x", 20000), true, passing, "200 OK"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			addr := accept(t, func(c net.Conn) {
				_, _ = http.ReadRequest(bufio.NewReader(c))
				if _, _ = io.WriteString(c, tt.response); tt.hold {
					_, _ = io.Copy(io.Discard, c)
				}
			})
			to := targetAt(addr, pb.CheckType_CHECK_TYPE_HTTP, "/")
			if to.timeout = 10 * time.Second; strings.Contains(tt.output, "timed out") {
				to.timeout = 500 * time.Millisecond
			}
			if out := once(t, to); out.health != tt.want || !strings.Contains(out.output, tt.output) {
				t.Errorf("%v %.200q, want %v %q", out.health, out.output, tt.want, tt.output)
			}
		})
	}
}
