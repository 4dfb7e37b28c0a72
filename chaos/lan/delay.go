package lan

import (
	"bytes"
	"context"
	"io"
	"time"

	"supercluster/internal/base/lifecycle"
)

// maxDelayed bounds the reads that are under way in one direction of a connection.
const maxDelayed = 1024

// delayed returns a reader that has the bytes of src Config.Delay later. src must fail once ctx has ended.
func (l *LAN) delayed(ctx context.Context, src io.Reader) io.Reader {
	if l.cfg.Delay == 0 {
		return src
	}
	type piece struct {
		data []byte
		due  time.Time
	}
	pieces := make(chan piece, maxDelayed)
	out, in := io.Pipe()
	context.AfterFunc(ctx, func() { _ = out.Close() })
	l.all.Go(func() {
		defer close(pieces)
		for b := make([]byte, 64<<10); ; {
			n, err := src.Read(b)
			pieces <- piece{bytes.Clone(b[:n]), time.Now().Add(l.cfg.Delay)}
			if err != nil {
				return
			}
		}
	})
	l.all.Go(func() {
		for p := range pieces {
			if lifecycle.Sleep(ctx, time.Until(p.due)) {
				_, _ = in.Write(p.data) // it fails only when ctx has ended
			}
		}
		_ = in.Close()
	})
	return out
}
