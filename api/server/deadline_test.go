//go:build integration

package server

import (
	"fmt"
	"io"
	"net/http"
	"testing"
	"time"

	"google.golang.org/grpc/test/bufconn"

	"supercluster/api/authn"
	"supercluster/test/testutil/bubble"
)

// Who reads slowly gets a whole answer, however long it takes and however late it begins; who stops reading is let go.
func TestAnswer_HasTimeWhileItIsRead(t *testing.T) {
	const size, minute = 1 << 20, time.Minute
	region := newFakeRegion(t)
	var written chan error
	s, err := New(Config{
		Region: region, Views: &fakeViews{r: region}, Principal: authn.Dev(),
		Metrics: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			time.Sleep(10 * minute)
			_, err := w.Write(make([]byte, size))
			written <- err
		}),
	})
	if err != nil {
		t.Fatal(err)
	}
	for name, reads := range map[string]bool{"reads slowly": true, "stops reading": false} {
		bubble.Test(t, func(t *testing.T) {
			written = make(chan error, 1)
			l := bufconn.Listen(4 << 10)
			server := &http.Server{Handler: s.HTTP()}
			go func() { _ = server.Serve(l) }()
			defer server.Close()
			conn, err := l.DialContext(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			fmt.Fprint(conn, "GET /metrics HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")
			got := 0
			for part := make([]byte, deadlineBytes); reads; time.Sleep(minute / 2) {
				n, err := io.ReadFull(conn, part)
				if got += n; err != nil {
					break
				}
			}
			if err := <-written; (err == nil) != reads || reads && got < size {
				t.Errorf("who %s got %d bytes of %d: %v", name, got, size, err)
			}
		})
	}
}
