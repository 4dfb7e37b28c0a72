package gateway

import (
	"bytes"
	"encoding/json"
	"errors"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
)

// lastWrite is how long a client has to read the end of a stream.
const lastWrite = 500 * time.Millisecond

var errEnded = errors.New("the stream has ended")

// encode returns a message as etcd writes it, between a prefix and a suffix.
func encode(prefix string, m proto.Message, suffix string) ([]byte, error) {
	text, err := protojson.MarshalOptions{UseProtoNames: true}.Marshal(m)
	if err != nil {
		return nil, err
	}
	out := bytes.NewBuffer(append(make([]byte, 0, len(prefix)+len(text)+len(suffix)), prefix...))
	err = json.Compact(out, text) // protojson adds spaces at random
	out.WriteString(suffix)
	return out.Bytes(), err
}

// Respond writes the result of a unary call.
func (c *Call) Respond(m proto.Message, err error) {
	var text []byte
	if err == nil {
		text, err = encode("", m, "")
	}
	if err != nil {
		WriteError(c.w, err)
		return
	}
	writeHeader(c.w, errorBody{})
	_, _ = c.w.Write(text) // the client may be gone
}

// Send writes a message of a stream. It is one HTTP chunk, because some clients parse each chunk by itself.
func (c *Call) Send(m proto.Message) error {
	text, err := encode(`{"result":`, m, "}\n")
	if err != nil {
		return err
	}
	c.mu.Lock()
	over := c.aborted || c.ended
	if !over {
		c.start(errorBody{})
	}
	c.mu.Unlock()
	if over {
		return errEnded
	}
	if _, err := c.w.Write(text); err != nil {
		return err
	}
	return c.control.Flush()
}

// start writes the header of a stream, if that has not happened yet. The caller holds mu.
func (c *Call) start(result errorBody) {
	if c.started {
		return
	}
	if c.started = true; c.duplex() { // the rest of the body may remain unread
		c.w.Header().Set("Connection", "close")
	}
	writeHeader(c.w, result)
	_ = c.control.Flush() // if it fails, so does the next write
}

// Abort makes a Send that is blocked fail soon, and all later ones at once.
func (c *Call) Abort() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.ended {
		c.aborted = true
		_ = c.control.SetWriteDeadline(time.Now().Add(lastWrite)) // it fails only without a connection
	}
}

// End ends a stream, with an error or without. It returns once no Receive uses the request.
func (c *Call) End(err error, timeout time.Duration) {
	c.mu.Lock()
	if c.ended = true; !c.aborted {
		_ = c.control.SetWriteDeadline(time.Now().Add(timeout))
	}
	c.start(bodyOf(err))
	c.mu.Unlock()
	if err != nil {
		_ = json.NewEncoder(c.w).Encode(map[string]errorBody{"error": bodyOf(err)}) // the client may be gone
	}
	// A deadline after the end of the body would cancel later requests on the connection.
	if c.duplex() {
		_ = c.control.SetReadDeadline(time.Now())
	}
	c.reading.Lock()
	defer c.reading.Unlock()
	c.decoder = nil
}
