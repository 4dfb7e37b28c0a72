package httpserver

import (
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

const retries = `retry_on: "reset,retriable-status-codes" retriable_status_codes: 503 num_retries { value: 2 }
	retry_back_off { base_interval { nanos: 1000000 } } `

// inTurn uses the next handler for each request, and returns the number of requests.
func (p *proxy) inTurn(handlers ...http.HandlerFunc) *atomic.Int64 {
	var requests atomic.Int64
	p.backend(func(w http.ResponseWriter, r *http.Request) { handlers[int(requests.Add(1)-1)%len(handlers)](w, r) })
	return &requests
}

func busy(w http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	http.Error(w, "busy", http.StatusServiceUnavailable)
}

func crash(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }

func TestRetrySendsWholeBodyAgain(t *testing.T) {
	eachPair(t, func(t *testing.T, p *proxy) {
		p.route(`retry_policy {` + retries + `}`)
		requests := p.inTurn(crash, busy, echo)
		for _, body := range []string{"small", strings.Repeat("1234567", 50_000)} {
			p.expect(p.request("PUT", "/", strings.NewReader(body)), 200, body)
			p.expect(p.request("PUT", "/", unsized(body)), 200, body)
		}
		equal(t, "attempts", requests.Load(), 12)
	})
}

func TestRetriesAreLimited(t *testing.T) {
	eachPair(t, func(t *testing.T, p *proxy) {
		p.route(`retry_policy {` + retries + `}`)
		requests := p.inTurn(busy)
		p.expect(p.get("/"), 503, "busy\n")
		equal(t, "attempts", requests.Swap(0), 3)
		p.expect(p.request("PUT", "/", &source{size: 2 << 20}), 503, "busy\n")
		equal(t, "attempts with a body that is too large to keep", requests.Load(), 1)
	})
}

func TestFailureToConnectIsRetried(t *testing.T) {
	eachPair(t, func(t *testing.T, p *proxy) {
		p.route(`retry_policy { retry_on: "connect-failure" num_retries { value: 1 } retry_back_off { base_interval { nanos: 1000000 } } }`)
		p.cluster("web", "", filepath.Join(t.TempDir(), "missing"), p.newBackend(echo))
		for n := range 2 {
			p.expect(p.request("POST", "/", unsized("body")), 200, "body")
			p.awaitFinished(n)
		}
		equal(t, "attempts", p.awaitFinished(1).Attempts, 2)
	})
}

func TestHedgingUsesFirstResponse(t *testing.T) {
	t.Parallel()
	eachPair(t, func(t *testing.T, p *proxy) {
		p.route(`hedge_policy { hedge_on_per_try_timeout: true } retry_policy { num_retries { value: 1 } per_try_timeout { nanos: 20000000 } }`)
		started, cancelled := make(chan bool, 2), make(chan bool, 2)
		loser := func(w http.ResponseWriter, r *http.Request) {
			started <- true
			hang(w, r)
			cancelled <- true
		}
		winner := func(w http.ResponseWriter, r *http.Request) {
			select {
			case <-started:
				echo(w, r)
			case <-p.ctx.Done():
			}
		}
		p.inTurn(loser, winner, winner, loser)
		for range 2 {
			p.expect(p.request("PUT", "/", unsized("body")), 200, "body")
			receive(t, cancelled)
		}
	})
}

func TestTimeouts(t *testing.T) {
	t.Parallel()
	eachPair(t, func(t *testing.T, p *proxy) {
		const short = `{ nanos: 10000000 }`
		p.backend(hang)
		p.route(`retry_policy {` + retries + `per_try_timeout ` + short + `}`)
		p.expect(p.get("/"), 504, "upstream request timeout")
		equal(t, "attempts", p.awaitFinished(0).Attempts, 3)

		p.route(`retry_policy {` + retries + `} timeout ` + short)
		p.expect(p.request("PUT", "/", unsized("body")), 504, "upstream request timeout")
		equal(t, "attempts", p.awaitFinished(1).Attempts, 1)

		p.route(`idle_timeout ` + short)
		p.expect(p.get("/"), 504, "stream timeout")
		silent, _ := p.pipe()
		p.expect(p.request("POST", "/", silent), 408, "stream timeout")
	})
}

// The timeout starts at the end of the upload, and also covers the body of the response.
func TestTimeoutAbortsStartedResponse(t *testing.T) {
	t.Parallel()
	eachPair(t, func(t *testing.T, p *proxy) {
		p.route(`timeout { nanos: 10000000 }`)
		p.backend(func(w http.ResponseWriter, r *http.Request) {
			_ = http.NewResponseController(w).EnableFullDuplex()
			<-time.After(30 * time.Millisecond)
			flush(w, "late")
			hang(w, r)
		})
		body, upload := p.pipe()
		res := p.send(p.request("POST", "/", body))
		expectNext(t, res.Body, "late")
		check(t, upload.Close())
		p.expectAborted(io.ReadAll(res.Body))
		equal(t, "response flag", p.awaitFinished(0).Failure, "UT")
	})
}
