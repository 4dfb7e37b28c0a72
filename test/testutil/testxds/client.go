package testxds

import (
	"fmt"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"supercluster/test/testutil/wait"
)

// Pressure is a constant load on an Envoy.
type Pressure struct {
	Sent   atomic.Int64
	Failed atomic.Int64
	Stop   func()
	mu     sync.Mutex
	First  string // text of the first failure
}

// Client sends HTTP requests to a listener of a proxy.
type Client struct {
	T      testing.TB
	Listen string
	HTTP   *http.Client
}

// NewClient returns a client that keeps its connections open until the test ends.
func NewClient(t testing.TB, listen string) Client {
	client := &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{MaxIdleConnsPerHost: 16}}
	t.Cleanup(client.CloseIdleConnections)
	return Client{T: t, Listen: listen, HTTP: client}
}

// Get requests a path of a host from Envoy. Status 0 means no response.
func (c Client) Get(host, path string) (int, string) {
	req, err := http.NewRequest(http.MethodGet, "http://"+c.Listen+path, nil)
	if err != nil {
		c.T.Fatal(err)
	}
	req.Host = host
	res, err := c.HTTP.Do(req)
	if err != nil {
		return 0, err.Error()
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err != nil {
		return 0, err.Error()
	}
	return res.StatusCode, string(body)
}

// AwaitStatus waits until a request through an Envoy has a status, and returns the body.
func (c Client) AwaitStatus(host, path string, status int) string {
	c.T.Helper()
	code, body := 0, ""
	done := func() bool {
		code, body = c.Get(host, path)
		return code == status
	}
	if !wait.Until(30*time.Second, 5*time.Millisecond, done) {
		c.T.Fatalf("%s%s: got %d %q, want status %d", host, path, code, body, status)
	}
	return body
}

// Press repeats a request until the test ends or the result is stopped.
func (c Client) Press(host, path string, workers int) *Pressure {
	p := &Pressure{}
	done := make(chan struct{})
	var all sync.WaitGroup
	for range workers {
		all.Go(func() {
			for {
				select {
				case <-done:
					return
				default:
				}
				code, body := c.Get(host, path)
				p.Sent.Add(1)
				if code != http.StatusOK {
					p.Failed.Add(1)
					p.mu.Lock()
					if p.First == "" {
						p.First = fmt.Sprintf("%d %s", code, body)
					}
					p.mu.Unlock()
				}
			}
		})
	}
	p.Stop = sync.OnceFunc(func() { close(done); all.Wait() })
	c.T.Cleanup(p.Stop)
	return p
}
