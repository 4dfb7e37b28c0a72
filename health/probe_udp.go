package health

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
)

// datagram is what a UDP check sends and wants.
type datagram struct {
	send   string
	expect string // what the answer begins with
	oneWay bool   // silence is passing
}

func datagramOf(u *pb.UDPProbe) datagram {
	d := datagram{send: u.GetSend(), expect: u.GetExpect(), oneWay: u.GetOneWay()}
	if raw, err := hex.DecodeString(u.GetSendHex()); err == nil && len(raw) > 0 {
		d.send = string(raw)
	}
	return d
}

// datagram sends one datagram and waits for an answer, or for the error (ICMP) that nobody listens.
func (p prober) datagram(ctx context.Context, t target) outcome {
	conn, err := p.dial(ctx, t.kind, t.endpoint())
	if err != nil {
		return failed("UDP %v: %s", t.endpoint(), reason(ctx, t, err))
	}
	defer conn.Close()
	deadline, _ := ctx.Deadline()
	_ = conn.SetDeadline(deadline)
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })()
	answer := make([]byte, max(len(t.udp.expect), shownBody))
	n := 0
	if _, err = conn.Write([]byte(t.udp.send)); err == nil {
		n, err = conn.Read(answer) // the kernel takes only answers from the address that is probed, and cuts them
	}
	got := string(answer[:n])
	silent := errors.Is(err, os.ErrDeadlineExceeded) && t.udp.oneWay && !errors.Is(ctx.Err(), context.Canceled)
	switch {
	case t.consul && (silent || err == nil && strings.HasPrefix(got, t.udp.expect)):
		return passed(fmt.Sprintf("UDP connect %v: Success", t.endpoint()))
	case silent:
		return passed(fmt.Sprintf("UDP %v: sent, and no error within %v", t.endpoint(), t.timeout))
	case errors.Is(err, os.ErrDeadlineExceeded):
		return failed("UDP %v: no response to %d bytes within %v; set udp.send to a payload that the server responds to, or udp.one_way if it never responds",
			t.endpoint(), len(t.udp.send), t.timeout)
	case errors.Is(err, syscall.ECONNREFUSED):
		return failed("UDP %v: nothing is listening on this port", t.endpoint())
	case err != nil:
		return failed("UDP %v: %s", t.endpoint(), reason(ctx, t, err))
	case !strings.HasPrefix(got, t.udp.expect):
		return failed("UDP %v: the response starts with %.*q, expected %.*q", t.endpoint(), shownBody, got, shownBody, t.udp.expect)
	}
	return passed(fmt.Sprintf("UDP %v: response received", t.endpoint()))
}
