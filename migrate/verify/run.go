package verify

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"slices"
	"sync"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
)

// maxListed bounds the requests that a report lists for each result, and the differences of each.
const (
	maxListed      = 1000
	maxDifferences = 32
)

// Options are the settings of a comparison.
type Options struct {
	Old, New Proxy
	// TLS is used for both proxies. Without a ServerName, the host of each request is the server name.
	TLS *tls.Config
	// Headers are added to every request. Each must satisfy ValidHeader.
	Headers []string
	// Timeout bounds each request.
	Timeout time.Duration
	// Rate is the maximum number of requests per second to each proxy, or 0 for no limit.
	Rate        float64
	Concurrency int
	// Repeat is how often a GET or HEAD request is sent again if the responses differ.
	Repeat int
	// MaxBody is the number of bytes of each body that are compared.
	MaxBody int64
	// IgnoreHeaders are names of response headers, which can end with `*`.
	IgnoreHeaders []string
	IgnoreBody    bool
	// Strict also compares stock error pages, and counts unstable responses as different.
	Strict bool
	// ShowQueries keeps query values in the report.
	ShowQueries bool
	// Progress, if set, is called after each request, by one goroutine at a time.
	Progress func(Summary)

	// salt keeps the hashes in a report from confirming a guessed secret.
	salt string
}

// The results for a request.
const (
	Same      = "same"
	Different = "different"
	// Unstable means that all differences are in values that change between requests.
	Unstable = "unstable"
	// Unanswered means that both proxies failed to respond in the same way.
	Unanswered = "unanswered"
)

// Report is the result of a comparison.
type Report struct {
	Old     string  `json:"old"`
	New     string  `json:"new"`
	Summary Summary `json:"summary"`
	Skipped Skipped `json:"skipped"`
	// Requests are the requests whose result is not Same, at most 1,000 for each result.
	Requests []Outcome `json:"requests"`
}

// Summary counts the requests by result.
type Summary struct {
	Planned    int `json:"planned"`
	Compared   int `json:"compared"`
	Same       int `json:"same"`
	Different  int `json:"different"`
	Unstable   int `json:"unstable"`
	Unanswered int `json:"unanswered"`
}

// Outcome is the result for one request.
type Outcome struct {
	Method      string       `json:"method"`
	Host        string       `json:"host"`
	Target      string       `json:"target"`
	Origin      string       `json:"origin"`
	Result      string       `json:"result"`
	Differences []Difference `json:"differences"`

	index int
}

// run is the state of a comparison.
type run struct {
	*Options
	mu     sync.Mutex
	report *Report
	// taken is the number of requests that workers have taken, and turn the earliest time for the next.
	taken int
	turn  time.Time
	// answered and failure say, for the old and the new proxy, whether it ever responded, and else why not.
	answered [2]bool
	failure  [2]string
}

var sideNames = [2]string{"the old proxy", "the new gateway"}

// Run sends the requests of a plan to both proxies. After an error, the report covers the requests that were compared.
func Run(ctx context.Context, plan *Plan, o Options) (*Report, error) {
	o.salt = rand.Text()
	r := &run{Options: &o, report: &Report{
		Old: o.Old.Address(), New: o.New.Address(), Summary: Summary{Planned: len(plan.Requests)}, Skipped: plan.Skipped, Requests: []Outcome{},
	}}
	work, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	var workers sync.WaitGroup
	for range max(o.Concurrency, 1) {
		workers.Go(func() {
			for i := r.take(); i < len(plan.Requests) && work.Err() == nil; i = r.take() {
				if err := r.check(work, i, plan.Requests[i]); err != nil {
					stop(err)
				}
			}
		})
	}
	workers.Wait()
	slices.SortFunc(r.report.Requests, func(a, b Outcome) int { return cmp.Or(cmp.Compare(a.Result, b.Result), a.index-b.index) })
	if ctx.Err() != nil {
		return r.report, fault.New(fault.Canceled, "interrupted after %d of %d requests", r.report.Summary.Compared, len(plan.Requests))
	}
	if err := context.Cause(work); err != nil {
		return r.report, err
	}
	for side, p := range []Proxy{o.Old, o.New} {
		if !r.answered[side] {
			return nil, fault.New(fault.Unavailable, "%s at %s responded to no request: %s", sideNames[side], p.Address(), r.failure[side]).
				WithHint("%s", hintFor(r.failure[side]))
		}
	}
	return r.report, nil
}

// hintFor returns the advice for a proxy that responded to no request.
func hintFor(failure string) string {
	switch failure {
	case wrongName:
		return "specify a name from the certificate with --host"
	case "certificate not trusted":
		return "for a private certificate, specify --tls-ca or --tls-skip-verify"
	}
	return "check whether the port expects http:// or https://, and whether its listener requires the PROXY protocol, which this command does not send"
}

func (r *run) take() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.taken++
	return r.taken - 1
}

// pace waits until the rate allows another request.
func (r *run) pace(ctx context.Context) {
	if r.Rate == 0 {
		return
	}
	r.mu.Lock()
	wait := max(time.Until(r.turn), 0)
	r.turn = time.Now().Add(wait + time.Duration(float64(time.Second)/r.Rate))
	r.mu.Unlock()
	lifecycle.Sleep(ctx, wait)
}

// check compares the responses to a request, and repeats it if they differ.
func (r *run) check(ctx context.Context, index int, request Request) error {
	var seen [2][]response
	var differences []Difference
	for attempt := 0; attempt == 0 || attempt <= r.Repeat && len(differences) > 0 && request.safe(); attempt++ {
		r.pace(ctx)
		for side, p := range []Proxy{r.Old, r.New} {
			res, err := p.send(ctx, request, r.Options)
			if err = cmp.Or(err, ctx.Err()); err != nil {
				return fault.Wrap(fault.Unavailable, err, "cannot connect to %s at %s", sideNames[side], p.Address()).
					WithHint("check the address, and that the proxy is running")
			}
			seen[side] = append(seen[side], res)
		}
		differences = r.compare(request, seen[0], seen[1])
	}
	r.record(Outcome{
		Method: request.Method, Host: request.Host, Target: r.hide(request.Target), Origin: request.Origin, Differences: differences, index: index,
	}, seen)
	return nil
}

func (r *run) record(o Outcome, seen [2][]response) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for side, responses := range seen {
		for _, res := range responses {
			r.answered[side], r.failure[side] = r.answered[side] || res.code != 0, res.status
		}
	}
	s := &r.report.Summary
	count := &s.Same
	switch first := seen[0][0]; {
	case slices.ContainsFunc(o.Differences, func(d Difference) bool { return !d.Unstable || r.Strict }):
		o.Result, count = Different, &s.Different
	case len(o.Differences) > 0:
		o.Result, count = Unstable, &s.Unstable
	case first.code == 0:
		o.Result, count = Unanswered, &s.Unanswered
		o.Differences = []Difference{{Field: "status", Old: []string{first.status}, New: []string{first.status}}}
	}
	s.Compared++
	if *count++; o.Result != "" && *count <= maxListed {
		o.Differences = slices.Clone(o.Differences[:min(len(o.Differences), maxDifferences)])
		r.report.Requests = append(r.report.Requests, o)
	}
	if r.Progress != nil {
		r.Progress(*s)
	}
}
