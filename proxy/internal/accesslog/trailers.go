package accesslog

import (
	"errors"
	"io"

	"supercluster/proxy/internal/message"
)

// Watch returns a handler that notes the status in the trailers of gRPC calls. By the time of Request, the
// trailers may belong to another request.
func (l *Logs) Watch(h message.Handler) message.Handler {
	if l == nil {
		return h
	}
	return watcher{h}
}

type watcher struct{ message.Handler }

func (w watcher) Serve(r *message.Request) *message.Response {
	res := w.Handler.Serve(r)
	WatchCall(r, res)
	return res
}

// WatchCall is Watch for one response. Nothing may replace its body afterwards.
func WatchCall(r *message.Request, res *message.Response) {
	if _, watched := res.Body.(*callBody); !watched && res.Body != nil && r.IsGRPC() {
		res.Body = &callBody{Body: res.Body}
	}
}

type callBody struct {
	message.Body
	status string
}

func (b *callBody) Next() ([]byte, error) {
	piece, err := b.Body.Next()
	if errors.Is(err, io.EOF) {
		b.status = b.Trailer().Get("grpc-status")
	}
	return piece, err
}
