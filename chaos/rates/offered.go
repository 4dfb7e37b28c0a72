package rates

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"supercluster/internal/base/lifecycle"
)

// clients is few, since requests that are under way at a mark are an error of the measurement.
const clients = 12

// offered is a steady load.
type offered struct {
	admitted, refused, failed atomic.Int64
	// marks has one for each prompt refusal while somebody waits for it.
	marks chan mark
	stop  func()
}

// mark is the counts at a moment when the bucket was empty. Between two of them the burst plays no part.
type mark struct {
	at                        time.Time
	admitted, refused, failed int64
}

func offer(ctx context.Context, proxies []string, rate int) *offered {
	ctx, cancel := context.WithCancel(ctx)
	client := &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{MaxIdleConnsPerHost: clients}}
	var running sync.WaitGroup
	o := &offered{marks: make(chan mark), stop: func() { cancel(); running.Wait(); client.CloseIdleConnections() }}
	for n := range clients {
		running.Go(func() {
			tick := time.NewTicker(clients * time.Second / time.Duration(rate))
			defer tick.Stop()
			for ; ctx.Err() == nil; <-tick.C {
				began := time.Now()
				o.count(status(ctx, client, proxies[n%len(proxies)]), began)
			}
		})
	}
	return o
}

func (o *offered) count(status int, began time.Time) {
	switch status {
	case http.StatusOK:
		o.admitted.Add(1)
	case http.StatusTooManyRequests:
		m := mark{time.Now(), o.admitted.Load(), o.refused.Add(1), o.failed.Load()}
		if time.Since(began) < 10*time.Millisecond {
			select {
			case o.marks <- m:
			default:
			}
		}
	default:
		o.failed.Add(1)
	}
}

// drained lets the load go on for a time, and returns the next mark.
func (o *offered) drained(ctx context.Context, after time.Duration) (mark, error) {
	if !lifecycle.Sleep(ctx, after) {
		return mark{}, ctx.Err()
	}
	select {
	case m := <-o.marks:
		return m, nil
	case <-time.After(30 * time.Second):
		return mark{}, errors.New("no request is refused: the limit does not hold, or this machine cannot offer more than it (lower --rate)")
	}
}

// status sends a request; 0: there was no answer.
func status(ctx context.Context, c *http.Client, proxy string) int {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+proxy, nil)
	if err != nil {
		return 0
	}
	request.Host = host
	response, err := c.Do(request)
	if err != nil {
		return 0
	}
	defer response.Body.Close()
	_, _ = io.Copy(io.Discard, response.Body)
	return response.StatusCode
}
