package protocol

import (
	"runtime"

	"github.com/klauspost/compress/zstd"

	"supercluster/internal/base/fault"
)

// minCompressed is the size in bytes from which a message is compressed.
const minCompressed = 512

// zstdWindow is the zstd window in bytes. It bounds the memory of the encoder and the decoder.
const zstdWindow = 1 << 20

// Codec compresses and decompresses whole messages. All connections of an endpoint share it.
type Codec struct {
	encoder *zstd.Encoder
	decoder *zstd.Decoder
}

// NewCodec returns a codec for messages of up to maxMessage bytes.
func NewCodec(maxMessage int) (*Codec, error) {
	workers := runtime.GOMAXPROCS(0)
	e, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithWindowSize(zstdWindow),
		zstd.WithEncoderConcurrency(workers), zstd.WithLowerEncoderMem(true), zstd.WithEncoderCRC(false),
		zstd.WithSingleSegment(false))
	if err != nil {
		return nil, fault.Wrap(fault.Internal, err, "cannot initialize compression")
	}
	d, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(workers), zstd.WithDecoderLowmem(true),
		zstd.WithDecoderMaxMemory(uint64(maxMessage)), zstd.WithDecodeAllCapLimit(true))
	if err != nil {
		return nil, fault.Wrap(fault.Internal, err, "cannot initialize decompression")
	}
	return &Codec{encoder: e, decoder: d}, nil
}

// Pack compresses a message. ok is false if the message is small or does not shrink; then packed is the body itself.
func (c *Codec) Pack(body []byte) (packed []byte, ok bool) {
	if len(body) < minCompressed {
		return body, false
	}
	packed = c.encoder.EncodeAll(body, make([]byte, 0, len(body)))
	if len(packed) >= len(body) {
		return body, false
	}
	return packed, true
}

// unpack decompresses a message. size is the uncompressed size from the frame header; no more than that is allocated.
func (c *Codec) unpack(packed []byte, size int) ([]byte, error) {
	var h zstd.Header
	if err := h.Decode(packed); err != nil {
		return nil, fault.Wrap(fault.Corrupt, err, "cannot decompress the message")
	}
	switch {
	case h.Skippable || !h.HasFCS || h.FrameContentSize != uint64(size):
		return nil, fault.New(fault.Corrupt, "the size of the compressed message differs from the declared %d bytes", size)
	case !h.SingleSegment && h.WindowSize > zstdWindow:
		return nil, fault.New(fault.TooLarge, "the compressed message has a window of %d bytes, which exceeds the limit of %d", h.WindowSize, zstdWindow)
	case len(packed) >= size:
		return nil, fault.New(fault.Corrupt, "the compressed message is not smaller than the declared %d bytes", size)
	}
	body, err := c.decoder.DecodeAll(packed, make([]byte, 0, size))
	if err != nil {
		return nil, fault.Wrap(fault.Corrupt, err, "cannot decompress the message")
	}
	if len(body) != size {
		return nil, fault.New(fault.Corrupt, "the message has %d bytes, but %d were declared", len(body), size)
	}
	return body, nil
}

// Close ends the goroutines and frees the memory of the codec.
func (c *Codec) Close() {
	_ = c.encoder.Close()
	c.decoder.Close()
}
