// Package testreceiver is the endpoint of a webhook for tests. It checks every request with the
// official libraries of Standard Webhooks and CloudEvents, and fails the test if one is invalid.
//
// Only tests import it. A Receiver is safe for concurrent use.
package testreceiver

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cloudevents/sdk-go/v2/event"
	standardwebhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"

	"supercluster/test/testutil/wait"
)

// Two valid secrets.
const (
	Secret      = "whsec_MDEyMzQ1Njc4OWFiY2RlZmdoaWprbG1ub3BxcnN0dXY="
	OtherSecret = "whsec_dnV0c3JxcG9ubWxramloZ2ZlZGNiYTk4NzY1NDMyMTA="
)

// Request is one verified request.
type Request struct {
	Header http.Header
	Body   []byte
	Events []event.Event
	Time   time.Time
}

// Verify checks the signature of the request with a secret.
func (r *Request) Verify(secret string) error {
	verifier, err := standardwebhooks.NewWebhook(secret)
	if err != nil {
		return err
	}
	return verifier.Verify(r.Body, r.Header)
}

// Responder writes the response to a request, and reports whether it accepted the events.
type Responder func(w http.ResponseWriter, r *http.Request, verified *Request) (accepted bool)

// Status returns a Responder that always responds with one status.
func Status(code int) Responder {
	return func(w http.ResponseWriter, _ *http.Request, _ *Request) bool {
		w.WriteHeader(code)
		return code/100 == 2
	}
}

// Receiver is an HTTP server that expects requests signed with Secret.
type Receiver struct {
	*httptest.Server
	t testing.TB

	mu       sync.Mutex
	respond  Responder
	requests []*Request
	accepted []event.Event
}

// New returns a receiver that accepts everything. The caller starts it with Start or StartTLS.
func New(t testing.TB) *Receiver {
	r := &Receiver{t: t, respond: Status(http.StatusNoContent)}
	r.Server = httptest.NewUnstartedServer(http.HandlerFunc(r.serve))
	t.Cleanup(func() {
		r.CloseClientConnections()
		r.Close()
	})
	return r
}

// Start returns a running receiver.
func Start(t testing.TB) *Receiver {
	r := New(t)
	r.Start()
	return r
}

// Respond sets how later requests are answered.
func (r *Receiver) Respond(with Responder) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.respond = with
}

func (r *Receiver) serve(w http.ResponseWriter, req *http.Request) {
	body, err := io.ReadAll(req.Body)
	if err != nil {
		return // the sender has stopped
	}
	got := &Request{Header: req.Header, Body: body, Time: time.Now()}
	if err := got.decode(); err != nil || req.Method != http.MethodPost {
		r.t.Errorf("invalid %s request: %v: %.500s", req.Method, err, body)
	}
	r.mu.Lock()
	r.requests = append(r.requests, got)
	respond := r.respond
	r.mu.Unlock()
	if respond(w, req, got) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.accepted = append(r.accepted, got.Events...)
	}
}

func (r *Request) decode() error {
	if err := r.Verify(Secret); err != nil {
		return err
	}
	body := r.Body
	if strings.HasPrefix(r.Header.Get("Content-Type"), event.ApplicationCloudEventsJSON) {
		body = slices.Concat([]byte("["), body, []byte("]"))
	}
	if err := json.Unmarshal(body, &r.Events); err != nil {
		return err
	}
	for _, e := range r.Events {
		if err := e.Validate(); err != nil {
			return err
		}
	}
	return nil
}

// Requests returns the requests so far, accepted or not.
func (r *Receiver) Requests() []*Request {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clip(r.requests)
}

// Accepted returns the events that were accepted so far, including duplicates.
func (r *Receiver) Accepted() []event.Event {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clip(r.accepted)
}

// Await waits until an event with a subject has been accepted. It returns the accepted events as
// "TYPE SUBJECT", without the prefix of the type.
func (r *Receiver) Await(subject string) (all []string) {
	r.t.Helper()
	wait.For(r.t, time.Minute, "an event about "+subject, func() bool {
		return slices.ContainsFunc(r.Accepted(), func(e event.Event) bool { return e.Subject() == subject })
	})
	for _, e := range r.Accepted() {
		all = append(all, strings.TrimSpace(strings.TrimPrefix(e.Type(), "supercluster.")+" "+e.Subject()))
	}
	return all
}
