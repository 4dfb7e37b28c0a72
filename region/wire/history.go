package wire

import (
	"bufio"
	"context"
	"errors"
	"net"
	"os"
	"time"

	"supercluster/internal/base/fault"
)

// Earlier versions reject a hello or welcome with more fields. So a welcome only has a flag that
// offers to compare histories. The dialer then sends a history frame, and gets one back.

// maxHistory bounds a history frame.
const maxHistory = 32 << 10

// Meeting is a new connection with another node of the region's name.
type Meeting struct {
	Node string
	Kind Kind
	// Dialed reports whether this node opened the connection, and Refused whether the other node has
	// rejected it.
	Dialed, Refused bool
	// History is what the other node's Histories.Own returned; nil if it has told none.
	History []byte
}

// Histories decides whether two nodes have the same history.
type Histories interface {
	// Own describes the history of this node.
	Own() []byte
	// Check returns an error to reject a connection. It is not called for probes, and for accepted
	// connections only once the other node has proved to be a member.
	Check(context.Context, Meeting) error
}

// CompareHistories makes all connections compare histories. Call it before Run.
func (w *Wire) CompareHistories(h Histories) { w.histories = h }

func historyFrame(history []byte, refusal *fault.Error) []byte {
	head := appendText([]byte{0}, "")
	if refusal != nil {
		head = appendText([]byte{byte(refusal.Kind)}, refusal.Text())
	}
	return newFrame(frameHistory, append(head, history...))
}

// readHistory reads a history frame into a welcome, which keeps a refusal that it already has.
func readHistory(conn net.Conn, into *welcome) error {
	frames := frameReader{r: conn, limit: maxHistory}
	t, payload, err := frames.next()
	if err != nil {
		return err
	}
	if t != frameHistory {
		return fault.New(fault.Invalid, "expected a history, got a frame of type %d", t)
	}
	d := decoder{b: payload}
	if kind, refusal := fault.Kind(d.u8()), d.text(); into.refusal == "" {
		into.kind, into.refusal = kind, refusal
	}
	into.history = string(d.rest())
	return d.done()
}

// told returns the history that came with a welcome, or nil.
func (w *welcome) told() []byte {
	if w.history == "" {
		return nil
	}
	return []byte(w.history)
}

// askHistory compares histories on a dialed connection. It also does so after a refusal, for which
// the history may give the real reason.
func (w *Wire) askHistory(ctx context.Context, conn net.Conn, node string, kind Kind, answer *welcome) error {
	if w.histories == nil {
		return nil
	}
	if answer.offersHistory {
		_, err := conn.Write(historyFrame(w.histories.Own(), nil))
		if err == nil {
			err = readHistory(conn, answer)
		}
		if err != nil && answer.refusal == "" {
			return fault.Wrap(fault.Unavailable, err, "node %q did not send its history", node)
		}
	}
	if kind == KindProbe || answer.refusal != "" && answer.history == "" {
		return nil
	}
	return w.histories.Check(ctx, Meeting{Node: node, Kind: kind, Dialed: true, Refused: answer.refusal != "", History: answer.told()})
}

// offersHistory reports whether the welcome for a hello offers to compare histories.
func (w *Wire) offersHistory(h hello) bool { return w.histories != nil && h.region == w.cfg.Region }

// answerHistory compares histories on an accepted connection, and returns the connection to go on
// with. refused is the outcome of the hello, and takes precedence.
func (w *Wire) answerHistory(ctx context.Context, conn net.Conn, h hello, refused error) (net.Conn, error) {
	if !w.offersHistory(h) {
		return conn, refused
	}
	_ = conn.SetDeadline(time.Now().Add(w.extend(handshakeTimeout)))
	ahead := &peeked{Conn: conn, r: bufio.NewReaderSize(conn, headerSize)}
	header, err := ahead.r.Peek(headerSize)
	if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		return ahead, refused // closed, which the next read notices
	}
	var theirs welcome
	asks := err == nil && frameType(header[4]) == frameHistory
	if asks {
		if err := readHistory(ahead, &theirs); err != nil {
			return ahead, errors.Join(refused, err)
		}
	}
	if refused == nil && h.kind != KindProbe && h.kind != KindGuest {
		refused = w.histories.Check(ctx, Meeting{Node: h.from, Kind: h.kind, History: theirs.told()})
	}
	if asks {
		var refusal *fault.Error
		if refused != nil {
			refusal = asFault(refused)
		}
		_, _ = conn.Write(historyFrame(w.histories.Own(), refusal)) // after an error the next read fails
	}
	return ahead, refused
}

// peeked is a connection of which some bytes have been read ahead.
type peeked struct {
	net.Conn
	r *bufio.Reader
}

func (p *peeked) Read(b []byte) (int, error) { return p.r.Read(b) }
