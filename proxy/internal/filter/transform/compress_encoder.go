package transform

import (
	"bytes"
	"errors"
	"io"
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	brrr "github.com/molecule-man/go-brrr"
	"golang.org/x/sync/semaphore"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/proxy/internal/message"
)

const (
	// maxEncoders bounds the memory of compression. An encoder holds 1 to 2 MiB until its response ends.
	maxEncoders = 512
	// These are Envoy's defaults for Brotli. Zstandard uses the same window.
	brotliQuality = 3
	windowBits    = 18
)

// activeEncoders counts those of this process.
var activeEncoders = semaphore.NewWeighted(maxEncoders)

type compressor interface {
	io.WriteCloser
	Flush() error
	Reset(to io.Writer)
}

// encoder is a compressor with the buffer that it writes to.
type encoder struct {
	compressor
	out bytes.Buffer
}

// coding is a content coding with its idle encoders.
type coding struct {
	name string
	// streams is set if it is used for responses of unknown length.
	streams bool
	// weight is what an encoder counts toward maxEncoders.
	weight int64
	create func() (compressor, error)
	idle   sync.Pool
}

var codings = map[pb.Compression]*coding{
	pb.Compression_COMPRESSION_GZIP: {name: "gzip", weight: 1, streams: true, create: func() (compressor, error) {
		return gzip.NewWriter(nil), nil
	}},
	pb.Compression_COMPRESSION_BROTLI: {name: "br", weight: 1, streams: true, create: func() (compressor, error) {
		return brrr.NewWriterOptions(nil, brotliQuality, brrr.WriterOptions{LGWin: windowBits})
	}},
	pb.Compression_COMPRESSION_ZSTD: {name: "zstd", weight: 1, create: func() (compressor, error) {
		return zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(1<<windowBits), zstd.WithLowerEncoderMem(true))
	}},
}

// statelessGzip compresses each piece separately, which saves less. It holds no tables between pieces, so it is
// available however many slow responses there are.
var statelessGzip = &coding{name: "gzip", streams: true, create: func() (compressor, error) {
	return gzip.NewWriterLevel(nil, gzip.StatelessCompression)
}}

// encode compresses the body of a response. It returns false, and changes nothing, if no encoder is available.
func (c *coding) encode(res *message.Response) bool {
	if !activeEncoders.TryAcquire(c.weight) {
		return false
	}
	e, _ := c.idle.Get().(*encoder)
	if e == nil {
		created, err := c.create()
		if err != nil {
			activeEncoders.Release(c.weight)
			return false
		}
		e = &encoder{compressor: created}
	}
	e.Reset(&e.out)
	body := &compressed{Body: res.Body, source: res.Source, coding: c, encoder: e}
	res.Body, res.Source, res.Length = body, body, message.UnknownLength
	res.Header.Add("content-encoding", c.name)
	return true
}

// compressed is an encoded body. It is flushed whenever the original would have to wait.
type compressed struct {
	message.Body
	source  io.Closer
	coding  *coding
	encoder *encoder
	// rest is what remains of the latest piece, and end is the error that came with it.
	rest []byte
	end  error
}

func (c *compressed) Ready() bool { return len(c.rest) > 0 || c.Body.Ready() }

func (c *compressed) Next() ([]byte, error) {
	if len(c.rest) == 0 && c.end == nil {
		c.rest, c.end = c.Body.Next()
	}
	e := c.encoder
	e.out.Reset()
	n, err := e.Write(c.rest[:min(len(c.rest), pieceBytes)])
	switch c.rest = c.rest[n:]; {
	case err != nil || len(c.rest) > 0:
		return e.out.Bytes(), err
	case errors.Is(c.end, io.EOF): // a body that has failed must not look complete
		err = e.Close()
	case c.end == nil && !c.Body.Ready():
		err = e.Flush()
	}
	if err != nil {
		return nil, err
	}
	return e.out.Bytes(), c.end
}

func (c *compressed) Close() error {
	c.coding.idle.Put(c.encoder)
	c.encoder = nil
	if activeEncoders.Release(c.coding.weight); c.source == nil {
		return nil
	}
	return c.source.Close()
}
