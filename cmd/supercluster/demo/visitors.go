package demo

import (
	"context"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net"
	"net/http"
	"sync"
	"time"

	"supercluster/internal/base/lifecycle"
)

const (
	// visitRate is the average number of requests per second.
	visitRate = 20
	// maxVisits limits the requests in flight.
	maxVisits = 32
	// startTimeout limits the time until the proxy opens the gateway's port.
	startTimeout = 30 * time.Second
)

// pages are the requests of the visitors. Their shares add up to 100.
var pages = []struct {
	share        int
	method, path string
}{
	{28, http.MethodGet, "/"},
	{26, http.MethodGet, "/api/catalog/items"},
	{6, http.MethodGet, "/api/orders"},
	{12, http.MethodGet, "/api/search?q=shoes"},
	{6, http.MethodGet, "/api/reviews"},
	{11, http.MethodPost, "/api/cart"},
	{6, http.MethodPost, "/api/checkout"},
	{5, http.MethodPost, "/api/payments"},
}

// awaitGateway waits until the gateway accepts connections. The proxy opens the port after it has
// received its routes.
func awaitGateway(ctx context.Context, gateway string) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for {
		conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", gateway)
		if err == nil {
			return conn.Close()
		}
		if !lifecycle.Sleep(ctx, pollInterval) {
			return fmt.Errorf("the gateway did not listen on %s within %s", gateway, startTimeout)
		}
	}
}

// visit sends requests to the gateway until ctx ends. The rate rises and falls over five minutes.
func visit(ctx context.Context, gateway string) {
	// A transport follows no redirects, and this one uses no proxy, so requests stay on loopback.
	transport := &http.Transport{MaxIdleConnsPerHost: maxVisits, ResponseHeaderTimeout: 15 * time.Second}
	defer transport.CloseIdleConnections()
	var requests sync.WaitGroup
	defer requests.Wait()
	slots, began := make(chan struct{}, maxVisits), time.Now()
	for {
		rate := visitRate * (1 + 0.35*math.Sin(2*math.Pi*time.Since(began).Minutes()/5))
		if !lifecycle.Sleep(ctx, time.Duration((0.5+rand.Float64())/rate*float64(time.Second))) {
			return
		}
		select {
		case slots <- struct{}{}:
			requests.Go(func() {
				defer func() { <-slots }()
				request(ctx, transport, gateway)
			})
		default:
		}
	}
}

// request fetches a random page. Failures show in the gateway's metrics.
func request(ctx context.Context, transport http.RoundTripper, gateway string) {
	n, i := rand.IntN(100), 0
	for ; i < len(pages)-1 && n >= pages[i].share; i++ {
		n -= pages[i].share
	}
	send(ctx, transport, pages[i].method, "http://"+gateway+pages[i].path)
}

// repeat fetches a URL, with a pause after each request, until ctx ends.
func repeat(ctx context.Context, url string, pause time.Duration) {
	transport := &http.Transport{ResponseHeaderTimeout: 15 * time.Second}
	defer transport.CloseIdleConnections()
	for ok := true; ok; ok = lifecycle.Sleep(ctx, pause) {
		send(ctx, transport, http.MethodGet, url)
	}
}

func send(ctx context.Context, transport http.RoundTripper, method, url string) {
	req, err := http.NewRequestWithContext(ctx, method, url, nil)
	if err != nil {
		return
	}
	if resp, err := transport.RoundTrip(req); err == nil {
		_, _ = io.Copy(io.Discard, io.LimitReader(resp.Body, 1<<20))
		_ = resp.Body.Close()
	}
}
