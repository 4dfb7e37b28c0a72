package http2

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"math"
	"sync"
	"time"

	wire "golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

const (
	readBytes = 32 << 10
	// maxSettings bounds the entries of a SETTINGS frame.
	maxSettings = 100
)

var (
	errProtocol = wire.ConnectionError(wire.ErrCodeProtocol)
	errFlood    = wire.ConnectionError(wire.ErrCodeEnhanceYourCalm)
	errOverflow = wire.ConnectionError(wire.ErrCodeFlowControl)
)

// parser is what the reader needs only while frames arrive. Between two blocks, it has no state of its connection.
type parser struct {
	in     *bufio.Reader
	framer *wire.Framer
	block  block
	// fragments collects a block that has continuations.
	fragments []byte
}

var parsers = sync.Pool{New: func() any {
	p := &parser{in: bufio.NewReaderSize(nil, readBytes)}
	p.framer = wire.NewFramer(nil, p.in)
	p.framer.SetReuseFrames()
	p.framer.SetMaxReadFrameSize(maxFrameBytes)
	return p
}}

// input is the receiving half of a connection. It belongs to the reader.
type input struct {
	*parser
	decoder *hpack.Decoder
	// inBlock is set from the start of a HEADERS frame to the end of its block, and inFrame within any frame.
	inBlock, inFrame bool
	// blockDeadline is set once the reader has had to wait within a block.
	blockDeadline time.Time
	// settled is set once the first SETTINGS have arrived. It changes only with the lock.
	settled bool
}

func (c *conn) acquireParser(from io.Reader) {
	c.parser = parsers.Get().(*parser)
	c.in.Reset(from)
	if c.decoder == nil {
		c.decoder = hpack.NewDecoder(tableBytes, func(f hpack.HeaderField) { c.block.add(f) })
	}
}

// releaseParser requires an empty buffer, or the end of the connection.
func (c *conn) releaseParser() {
	if !c.inBlock && !c.inFrame {
		c.in.Reset(nil)
		c.block.reset(false)
		parsers.Put(c.parser)
	}
	c.parser = nil
}

// readFrames returns the error of the socket. Once the connection has ended, it discards its input.
func (c *conn) readFrames() error {
	for {
		if _, err := c.in.Peek(1); err != nil {
			return err
		}
		err := c.readFrame()
		if err == nil {
			continue
		}
		code, violation := errors.AsType[wire.ConnectionError](err)
		if errors.Is(err, wire.ErrFrameTooLarge) {
			code, violation = wire.ConnectionError(wire.ErrCodeFrameSize), true
		}
		if !violation && !errors.Is(err, errClosed) {
			return err
		}
		c.mu.Lock()
		c.fail(wire.ErrCode(code))
		c.mu.Unlock()
		return c.discardInput()
	}
}

func (c *conn) discardInput() error {
	for c.inFrame = true; ; {
		if _, err := c.in.Peek(1); err != nil {
			return err
		}
		_, _ = c.in.Discard(c.in.Buffered())
		c.mu.Lock()
		c.active = true
		c.mu.Unlock()
	}
}

func (c *conn) readFrame() error {
	c.inFrame = true
	h, err := c.framer.ReadFrameHeader()
	if err != nil {
		return err
	}
	if !c.settled && (h.Type != wire.FrameSettings || h.Flags.Has(wire.FlagSettingsAck)) {
		return errProtocol
	}
	c.inBlock = c.inBlock || h.Type == wire.FrameHeaders
	var f wire.Frame
	var data []byte
	if h.Type == wire.FrameData && h.StreamID != 0 && !h.Flags.Has(wire.FlagDataPadded) { // saves the framer's copy
		data, err = c.in.Peek(int(h.Length))
		_, _ = c.in.Discard(len(data))
	} else {
		f, err = c.framer.ReadFrameForHeader(h)
	}
	if _, ofStream := errors.AsType[wire.StreamError](err); ofStream && h.Type == wire.FrameWindowUpdate {
		f, err = &wire.WindowUpdateFrame{FrameHeader: h}, nil
	} else if ofStream { // its fields cannot be skipped, since later ones refer to them
		return errProtocol
	}
	if err != nil {
		return err
	}
	c.inFrame = false
	switch f := f.(type) {
	case *wire.DataFrame:
		data = f.Data()
	case *wire.HeadersFrame:
		if f.Priority.StreamDep == h.StreamID {
			return errProtocol
		}
		c.block.reset(f.StreamEnded())
		err = c.decode(f.HeaderBlockFragment(), f.HeadersEnded())
	case *wire.ContinuationFrame:
		err = c.decode(f.HeaderBlockFragment(), f.HeadersEnded())
	}
	if err != nil {
		return err
	}
	return c.apply(h, f, data)
}

// decode decodes a block once it is complete, so that its cost does not depend on how it was divided.
func (c *conn) decode(fragment []byte, last bool) error {
	if len(c.fragments)+len(fragment) > maxBlockBytes {
		return errFlood
	}
	if !last || c.fragments != nil {
		c.fragments = append(c.fragments, fragment...)
		fragment = c.fragments
	}
	if !last {
		return nil
	}
	if _, err := c.decoder.Write(fragment); err != nil || c.decoder.Close() != nil {
		return wire.ConnectionError(wire.ErrCodeCompression)
	}
	c.inBlock, c.fragments, c.blockDeadline = false, nil, time.Time{}
	return nil
}

// apply changes the state of the connection for a frame.
func (c *conn) apply(h wire.FrameHeader, f wire.Frame, data []byte) (err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		return errClosed
	}
	c.touch()
	c.noise++
	c.asked = time.Time{}
	switch h.Type {
	case wire.FrameData:
		err = c.receiveData(h, data)
	case wire.FrameHeaders, wire.FrameContinuation:
		if c.inBlock {
			break
		}
		if s := c.streams[h.StreamID]; s != nil {
			c.useful()
			s.receiveFields(&c.block)
		} else {
			err = c.side.unknown(h.StreamID, &c.block)
		}
	default:
		err = c.receiveControl(f)
	}
	if err == nil && (c.noise > maxNoise || c.unsent() > maxUnsent) {
		return errFlood
	}
	return err
}

// useful takes the current frame back from the noise, and excuses some others.
func (c *conn) useful() { c.noise = max(c.noise-1-noisePerFrame, 0) }

// find returns a stream, or nil if it is closed. It fails if that stream has never been open.
func (c *conn) find(id uint32) (*stream, error) {
	if s := c.streams[id]; s != nil || id%2 == 1 && (id <= c.lastID || c.final) {
		return s, nil
	}
	return nil, errProtocol
}

// expectsFrames reports whether the peer may have sent frames on a closed stream before it has learned of that.
func (c *conn) expectsFrames(id uint32) bool { return c.shared || id <= c.lastReset || id > c.lastID }

func (c *conn) receiveData(h wire.FrameHeader, data []byte) error {
	s, err := c.find(h.StreamID)
	if err != nil {
		return err
	}
	if c.window -= int64(h.Length); c.window < 0 {
		return errOverflow
	}
	end := h.Flags.Has(wire.FlagDataEndStream)
	if len(data) > 0 || end && s != nil {
		c.useful()
	}
	if s != nil {
		s.receiveData(data, int64(h.Length), end)
	} else if !c.expectsFrames(h.StreamID) {
		c.writeReset(h.StreamID, wire.ErrCodeStreamClosed)
	}
	// A window cannot be taken back, so a peer can exceed the budget with what is left from an earlier burst.
	if covered := c.refill(); s != nil && s.err == nil && (!covered || c.shared && !s.borrowFor(s.held, borrowReserve)) {
		c.writeReset(s.id, wire.ErrCodeEnhanceYourCalm)
		s.close(ErrNoMemory, true)
	}
	return nil
}

func (c *conn) receiveControl(f wire.Frame) error {
	switch f := f.(type) {
	case *wire.WindowUpdateFrame:
		return c.receiveWindow(f.StreamID, int64(f.Increment))
	case *wire.RSTStreamFrame:
		s, err := c.find(f.StreamID)
		if s != nil {
			c.noise--
			s.close(resetError(f.ErrCode), true)
		}
		return err
	case *wire.SettingsFrame:
		return c.receiveSettings(f)
	case *wire.PingFrame:
		if f.IsAck() {
			c.side.control(f)
		} else {
			c.writeControl(wire.FramePing, wire.FlagPingAck, 0, binary.BigEndian.Uint32(f.Data[:4]), binary.BigEndian.Uint32(f.Data[4:]))
		}
	case *wire.GoAwayFrame:
		c.side.control(f)
	case *wire.PriorityFrame:
		if f.StreamDep == f.StreamID {
			return errProtocol
		}
	case *wire.PushPromiseFrame:
		return errProtocol
	}
	return nil
}

var errRefused = errors.Join(ErrReset, ErrUnprocessed)

func resetError(code wire.ErrCode) error {
	switch code {
	case wire.ErrCodeRefusedStream:
		return errRefused
	case wire.ErrCodeProtocol:
		return ErrMalformed
	}
	return ErrReset
}

func (c *conn) receiveWindow(id uint32, increment int64) error {
	if id == 0 {
		if c.sendWindow += increment; c.sendWindow > math.MaxInt32 {
			return errOverflow
		}
		c.admit()
		return nil
	}
	s, err := c.find(id)
	switch {
	case s == nil:
	case increment == 0:
		s.reject(wire.ErrCodeProtocol)
	case s.sendWindow+increment > math.MaxInt32:
		s.reject(wire.ErrCodeFlowControl)
	default:
		s.widen(increment)
	}
	return err
}

func (s *stream) widen(increment int64) {
	s.sendWindow += increment
	if s.sendWindow > 0 && s.sendWindow <= increment && !s.listed {
		s.writable.Broadcast()
	}
}

func (c *conn) receiveSettings(f *wire.SettingsFrame) error {
	if f.IsAck() {
		if c.roundTrip == 0 {
			c.roundTrip = max(time.Since(c.greeted), 1)
		}
		if c.unacknowledged > 0 {
			c.unacknowledged--
			c.useful()
			c.side.control(f)
		}
		return nil
	}
	if f.NumSettings() > maxSettings {
		return errFlood
	}
	before := c.peerWindow
	if err := f.ForeachSetting(c.applySetting); err != nil {
		return err
	}
	if c.peerWindow != before {
		c.noise += len(c.streams) / maxSettings
		for _, s := range c.streams {
			s.widen(c.peerWindow - before)
			if s.sendWindow > math.MaxInt32 {
				return errOverflow
			}
		}
	}
	c.side.control(f)
	c.settled = true
	c.writeControl(wire.FrameSettings, wire.FlagSettingsAck, 0)
	return nil
}

func (c *conn) applySetting(s wire.Setting) error {
	switch s.ID {
	case wire.SettingInitialWindowSize:
		c.peerWindow = int64(s.Val)
	case wire.SettingMaxHeaderListSize:
		c.peerHeaderList = s.Val
	case wire.SettingHeaderTableSize:
		if s.Val < c.peerTable { // the table never grows again, which no peer requires
			c.peerTable, c.encoder = s.Val, nil
		}
	}
	return s.Valid()
}
