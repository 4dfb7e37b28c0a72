// Package compress compresses HTTP responses with gzip.
//
// Invariants:
//
//	I1 Flush delivers everything that was written, even if that is only the header
//	I2 a stream holds no compressor between writes, so an idle watch costs no more memory than a plain one
//	I3 the ETag is unchanged, because clients send it back as the revision that they expect
//	I4 a response with `Cache-Control: no-transform` is not compressed
//
// A Writer is not safe for concurrent use.
package compress

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/klauspost/compress/gzip"
)

// minSize is the size in bytes below which a response fits into one packet anyway.
const minSize = 1024

// Compressors are pooled by level. That for streams keeps no state between writes.
var (
	wholes  = poolOf(gzip.BestSpeed)
	streams = poolOf(gzip.StatelessCompression)
)

func poolOf(level int) *sync.Pool {
	return &sync.Pool{New: func() any {
		w, _ := gzip.NewWriterLevel(nil, level) // the level is valid
		return w
	}}
}

// Accepted reports whether the Accept-Encoding header of a request allows gzip.
func Accepted(r *http.Request) bool {
	wildcard := false
	for _, line := range r.Header.Values("Accept-Encoding") {
		for entry := range strings.SplitSeq(strings.ToLower(line), ",") {
			coding, parameter, _ := strings.Cut(entry, ";")
			wanted := true
			if weight, ok := strings.CutPrefix(strings.TrimSpace(parameter), "q="); ok {
				q, err := strconv.ParseFloat(weight, 64)
				wanted = err == nil && q > 0
			}
			switch strings.TrimSpace(coding) {
			case "gzip", "x-gzip":
				return wanted
			case "*":
				wildcard = wanted
			}
		}
	}
	return wildcard
}

// Writer compresses a response if the client accepts gzip, and if the response is a stream of
// newline-delimited JSON or has at least 1 KiB. The size is the Content-Length, or else that of the
// first write.
type Writer struct {
	http.ResponseWriter
	accepted, started bool
	status            int
	pool              *sync.Pool
	gzip              *gzip.Writer // nil if the response is not compressed
}

// NewWriter returns the Writer for the response to a request. The caller must close it.
func NewWriter(w http.ResponseWriter, r *http.Request) *Writer {
	return &Writer{ResponseWriter: w, accepted: Accepted(r)}
}

// Skip sends the response uncompressed. It has no effect after the first write.
func (w *Writer) Skip() { w.accepted = false }

// Unwrap lets an http.ResponseController set deadlines.
func (w *Writer) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// WriteHeader records the status. The header is sent once the encoding is known.
func (w *Writer) WriteHeader(status int) {
	if w.status == 0 {
		w.status = status
	}
}

func (w *Writer) Write(b []byte) (int, error) {
	w.start(len(b))
	if w.gzip == nil {
		return w.ResponseWriter.Write(b)
	}
	return w.gzip.Write(b)
}

// FlushError sends what has been written to the client. http.ResponseController calls it.
func (w *Writer) FlushError() error {
	w.start(0)
	if w.gzip != nil {
		if err := w.gzip.Flush(); err != nil {
			return err
		}
	}
	return http.NewResponseController(w.ResponseWriter).Flush()
}

// Close ends the response.
func (w *Writer) Close() {
	w.start(0)
	if w.gzip != nil {
		_ = w.gzip.Close() // fails only if the client has disconnected
		w.gzip.Reset(nil)
		w.pool.Put(w.gzip)
		w.gzip = nil
	}
}

// start selects the encoding and passes the header on, the first time that it is called.
func (w *Writer) start(firstWrite int) {
	if w.started {
		return
	}
	w.started = true
	header := w.Header()
	if !slices.Contains(header["Vary"], "Accept-Encoding") {
		header.Add("Vary", "Accept-Encoding")
	}
	if w.pool = w.compressors(firstWrite); w.pool != nil {
		header.Set("Content-Encoding", "gzip")
		header.Del("Content-Length")
		w.gzip = w.pool.Get().(*gzip.Writer)
		w.gzip.Reset(w.ResponseWriter)
	}
	if w.status != 0 {
		w.ResponseWriter.WriteHeader(w.status)
	}
	if w.pool == streams {
		// Some clients wait for the gzip header before they return the response.
		_, _ = w.gzip.Write(nil) // the next call returns the error
	}
}

// compressors returns the pool that suits the response, or nil if it is not to be compressed.
func (w *Writer) compressors(size int) *sync.Pool {
	header := w.Header()
	if !w.accepted || header.Get("Content-Encoding") != "" || strings.Contains(header.Get("Cache-Control"), "no-transform") {
		return nil
	}
	if length := header.Get("Content-Length"); length != "" && size > 0 {
		size, _ = strconv.Atoi(length) // a handler has set it
	}
	switch {
	case header.Get("Content-Type") == "application/x-ndjson":
		return streams
	case size >= minSize:
		return wholes
	}
	return nil
}
