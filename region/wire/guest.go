package wire

import (
	"context"
	"net"
	"time"

	"supercluster/internal/base/fault"
)

// Limits of a guest's connection, which counts as unidentified for as long as it is open.
const (
	maxGuestFrame = 32 << 10
	guestTimeout  = 5 * time.Second
)

// Guest is a call of a node that need not be a member: one that joins, or that was away while the members changed. Over TLS it has a
// certificate of the CA, like every client.
type Guest struct {
	Method  uint8
	Payload []byte
	// Node is the name that the guest has given. It is verified only on a connection that is Named.
	Node string
	// Proves refuses an address for whose host the certificate is not valid.
	Proves func(address string) error
}

// HandleGuests sets who answers guests, before Run. Guests never reach the handlers of the node channel.
func (w *Wire) HandleGuests(answer func(context.Context, Guest) ([]byte, error)) { w.guests = answer }

// CallAsGuest makes one call, on a connection of its own, of whichever node of the region listens at an address. It works without Run.
func (w *Wire) CallAsGuest(ctx context.Context, node, address string, method uint8, payload []byte) ([]byte, error) {
	return w.callOnce(ctx, node, Peer{Address: address}, KindGuest, request{method: method, payload: payload})
}

// CallOnce is Call on a connection of its own. It works without Run.
func (w *Wire) CallOnce(ctx context.Context, member string, method uint8, payload []byte) ([]byte, error) {
	l := w.link(member)
	if l == nil {
		return nil, fault.New(fault.NotFound, "%q is not another member of region %q", member, w.cfg.Region)
	}
	return w.callOnce(ctx, member, l.at, KindNode, request{id: 1, method: method, payload: payload})
}

func (w *Wire) callOnce(ctx context.Context, node string, at Peer, kind Kind, r request) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, w.timeout().Extend(dialTimeout+guestTimeout, 4))
	defer cancel()
	conn, _, err := w.dialAt(ctx, ctx, node, at, kind)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	if _, err := conn.Write(r.encode()); err != nil {
		return nil, dialFault(node, at.Address, err)
	}
	frames := frameReader{r: conn, limit: maxGuestFrame}
	t, data, err := frames.next()
	if err != nil || t != frameResponse {
		return nil, fault.Wrap(fault.OutcomeUnknown, err, "node %q at %s did not respond", node, at.Address)
	}
	answer, err := decodeResponse(data)
	if err == nil && answer.err != nil {
		return nil, answer.err
	}
	return answer.payload, err
}

// serveGuest answers the one call of a guest. Errors go to the guest, and not into the log.
func (w *Wire) serveGuest(ctx context.Context, conn net.Conn, from string) {
	frames := frameReader{r: conn, limit: maxGuestFrame}
	t, data, err := frames.next() // within the deadline of the handshake
	if err != nil || t != frameRequest {
		return
	}
	r, err := decodeRequest(data)
	if err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, w.timeout().Extend(guestTimeout, 3))
	defer cancel()
	var answer response
	answer.payload, err = w.guests(ctx, Guest{Method: r.method, Payload: r.payload, Node: from, Proves: func(address string) error {
		if refusal := verifyNode(conn, from, address); refusal != nil {
			return refusal
		}
		return nil
	}})
	if err != nil {
		answer.err = asFault(err)
	}
	_ = conn.SetWriteDeadline(time.Now().Add(writeTimeout))
	_, _ = conn.Write(answer.encode())
}
