package server

import (
	"net/http"
	"time"
)

// deadlineBytes is the number of response bytes covered by one write deadline.
const deadlineBytes = 64 << 10

// deadlineWriter sets a write deadline for each part of an HTTP response, so that a client that stops
// reading cannot hold the connection or the response forever. The deadline starts at the write, so a
// handler may wait as long as it needs. Watches set their own deadlines.
type deadlineWriter struct {
	http.ResponseWriter
	control *http.ResponseController
	timeout time.Duration
}

func newDeadlineWriter(w http.ResponseWriter, timeout time.Duration) *deadlineWriter {
	t := &deadlineWriter{ResponseWriter: w, control: http.NewResponseController(w), timeout: timeout}
	t.until(time.Time{}) // the connection still has that of its last answer
	return t
}

// Unwrap lets a ResponseController find the connection.
func (t *deadlineWriter) Unwrap() http.ResponseWriter { return t.ResponseWriter }

func (t *deadlineWriter) WriteHeader(code int) {
	t.until(time.Now().Add(t.timeout))
	t.ResponseWriter.WriteHeader(code)
}

func (t *deadlineWriter) Write(b []byte) (written int, err error) {
	for {
		t.until(time.Now().Add(t.timeout))
		part := b[:min(len(b), deadlineBytes)]
		n, err := t.ResponseWriter.Write(part)
		written += n
		if b = b[len(part):]; err != nil || len(b) == 0 {
			return written, err
		}
	}
}

func (t *deadlineWriter) until(deadline time.Time) {
	_ = t.control.SetWriteDeadline(deadline) // it fails only where there is no connection, as in tests
}
