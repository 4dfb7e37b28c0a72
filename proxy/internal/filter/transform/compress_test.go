package transform

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
	brrr "github.com/molecule-man/go-brrr"

	"supercluster/proxy/internal/message"
)

// compress returns the response for a body of known length.
func compress(t *testing.T, body message.Body, headers ...string) *message.Response {
	r := request(t, body, append(headers, "content-type: text/event-stream")...)
	r.Length = defaultMinSize
	res := chain(t, "transform {compress {with: [COMPRESSION_ZSTD, COMPRESSION_BROTLI, COMPRESSION_GZIP]}}", echo, Compress)(r)
	t.Cleanup(res.Close)
	return res
}

func decompress(t *testing.T, coding string, data []byte) (string, error) {
	var from io.Reader = bytes.NewReader(data)
	var err error
	switch coding {
	case "gzip":
		from, err = gzip.NewReader(from)
	case "br":
		from = brrr.NewReader(from)
	case "zstd":
		from, err = zstd.NewReader(from, zstd.WithDecoderConcurrency(1))
	}
	check(t, err)
	plain, err := io.ReadAll(from)
	return string(plain), err
}

func TestCompress_Streams(t *testing.T) {
	for _, coding := range []string{"gzip", "br", "zstd"} {
		t.Run(coding, func(t *testing.T) {
			res := compress(t, &stream{"first", io.ErrUnexpectedEOF}, "accept-encoding: "+coding)
			equal(t, "the headers wait for the body", res.Body.Ready(), false)
			piece, err := res.Body.Next()
			check(t, err)
			plain, _ := decompress(t, coding, piece)
			equal(t, "the first piece", plain, "first")
			if piece, err = res.Body.Next(); len(piece) > 0 || !errors.Is(err, io.ErrUnexpectedEOF) {
				t.Errorf("a failed body ends with %q, %v", piece, err)
			}
			res.Close() // the next responses reuse its encoder
			for _, want := range []string{strings.Repeat("0123456789", 60_000), "", "short"} {
				for _, body := range []message.Body{message.Bytes(want), &stream{rest: want}} {
					res := compress(t, body, "accept-encoding: "+coding)
					got, err := decompress(t, coding, []byte(read(t, res.Body)))
					check(t, err)
					equal(t, "body", got, want)
					res.Close()
				}
			}
		})
	}
}

func TestCompress_LeavesResponsesUnchanged(t *testing.T) {
	const text = "text"
	equal(t, "without Accept-Encoding", read(t, compress(t, message.Bytes(text)).Body), text)
	equal(t, "already compressed", read(t, compress(t, message.Bytes(text), "accept-encoding: gzip", "content-encoding: br").Body), text)
}

func TestCompress_AtTheLimitOfEncoders(t *testing.T) {
	text := strings.Repeat("0123456789", 10_000)
	if !activeEncoders.TryAcquire(maxEncoders) {
		t.Fatal("an earlier response has not released its encoder")
	}
	defer activeEncoders.Release(maxEncoders)
	for _, body := range []message.Body{message.Bytes(text), &stream{rest: text}} {
		res := compress(t, body, "accept-encoding: br, gzip")
		equal(t, "coding", res.Header.Get("content-encoding"), "gzip")
		got, err := decompress(t, "gzip", []byte(read(t, res.Body)))
		check(t, err)
		equal(t, "body", got, text)
		res.Close()
	}
	piece, err := compress(t, &stream{rest: "first"}, "accept-encoding: gzip").Body.Next()
	check(t, err)
	plain, _ := decompress(t, "gzip", piece)
	equal(t, "the first piece of a stream", plain, "first")
	res := compress(t, message.Bytes(text), "accept-encoding: br")
	equal(t, "without gzip", res.Header.Get("content-encoding")+read(t, res.Body), text)
}
