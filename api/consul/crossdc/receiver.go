package crossdc

import (
	"bytes"
	"context"
	"net/http"
	"sync"

	"supercluster/api/consul/endpoint"
	"supercluster/api/status"
	"supercluster/federation"
	"supercluster/internal/base/fault"
	"supercluster/internal/security/redact"
	"supercluster/registry"
	"supercluster/registry/access"
)

// A region answers 64 forwarded calls at a time. Blocking queries and polls get half of them.
const (
	maxAnswered = 20
	maxHeld     = 12
)

// Incoming is a request from another region.
type Incoming struct {
	Call *federation.ForwardedCall
	// Caller has the limit that the origin has set.
	Caller access.Principal
	HTTP   *http.Request
	Origin endpoint.Origin
}

// Server is the Consul API of this node.
type Server interface {
	// Authenticate returns the caller of a call, which is bound to a tenant and a namespace.
	Authenticate(ctx context.Context, call *federation.ForwardedCall) (access.Principal, error)
	// ServeIncoming admits, handles and audits a request. If it fails, it has written no response.
	ServeIncoming(ctx context.Context, w http.ResponseWriter, in *Incoming) error
}

// Receiver answers the calls of the Senders in other regions.
type Receiver struct {
	server         Server
	queries, holds slots
	tasks          *tasks

	// mu guards origins and their mailboxes.
	mu      sync.Mutex
	origins map[[16]byte]map[string]*mailbox
}

// NewReceiver returns a Receiver.
func NewReceiver(server Server) *Receiver {
	return &Receiver{
		server: server, queries: make(slots, maxAnswered), holds: make(slots, maxHeld), tasks: newTasks(),
		origins: map[[16]byte]map[string]*mailbox{},
	}
}

// Run waits until ctx ends, and then ends the parked queries.
func (r *Receiver) Run(ctx context.Context) error { return r.tasks.run(ctx) }

// Answer answers a call of MethodRequest or MethodPoll.
func (r *Receiver) Answer(ctx context.Context, call *federation.ForwardedCall) ([]byte, error) {
	if call.Method == MethodPoll {
		return r.answerPoll(ctx, call)
	}
	var head request
	body, err := decode(call.Request, &head)
	if err != nil {
		return nil, err
	}
	if head.Block != nil {
		if !r.queries.try() {
			return nil, fault.New(fault.Busy, "the datacenter is already reading for %d blocking queries of other datacenters", maxAnswered).WithRetryAfter(pause)
		}
		defer r.queries.release()
	}
	in, err := r.incoming(ctx, call, &head, body)
	if err != nil {
		return nil, err
	}
	var res *response
	if b := head.Block; b != nil && b.Wait > 0 && head.Verb == http.MethodGet {
		res = r.park(ctx, in, b)
	} else {
		res = r.serve(ctx, in)
	}
	return encode(res, res.body)
}

func (r *Receiver) incoming(ctx context.Context, call *federation.ForwardedCall, head *request, body []byte) (*Incoming, error) {
	req, err := http.NewRequestWithContext(ctx, head.Verb, head.Target, bytes.NewReader(body))
	if err != nil {
		return nil, fault.New(fault.Invalid, "a request from another region has an invalid method or URL")
	}
	req.Header.Set("Cache-Control", head.CacheControl)
	who, err := r.server.Authenticate(ctx, call)
	if err != nil {
		return nil, err
	}
	ns := registry.NamespaceKey{Tenant: who.Tenant, Namespace: who.Namespace}
	who.Limit = limitOf(call.OriginName, ns, head.Allowed)
	return &Incoming{Call: call, Caller: who, HTTP: req, Origin: endpoint.Origin{Partition: head.Partition, Namespace: ns, ConsulToken: head.ConsulToken}}, nil
}

func (r *Receiver) serve(ctx context.Context, in *Incoming) *response {
	w := &recorder{res: response{Header: http.Header{}}}
	switch err := r.server.ServeIncoming(ctx, w, in); {
	case err != nil:
		return failed(err)
	case w.size <= maxResponse:
		return &w.res
	case in.HTTP.Method != http.MethodGet && w.res.Status == http.StatusOK: // 413 would mean that nothing was written
		return failed(endpoint.Errorf(http.StatusInternalServerError,
			"The transaction was applied, but its response (%d bytes) is too large for another datacenter, max size: %d bytes", w.size, maxResponse))
	default:
		return failed(endpoint.Errorf(http.StatusRequestEntityTooLarge,
			"Response (%d bytes) too large for another datacenter, max size: %d bytes: read a longer prefix, or send the request to a server of that datacenter",
			w.size, maxResponse))
	}
}

func failed(err error) *response {
	e, f := endpoint.ErrorOf(err), status.Public(err)
	return &response{Status: e.Status, Error: redact.All(e.Text), Kind: f.Kind, RetryAfter: f.RetryAfter}
}

// recorder keeps a response of up to maxResponse bytes.
type recorder struct {
	res  response
	size int
}

func (w *recorder) Header() http.Header { return w.res.Header }

func (w *recorder) WriteHeader(code int) { w.res.Status = code }

func (w *recorder) Write(b []byte) (int, error) {
	if w.size += len(b); w.size <= maxResponse {
		w.res.body = append(w.res.body, b...)
	}
	return len(b), nil
}
