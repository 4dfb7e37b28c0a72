package core

import (
	"context"
	"fmt"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
	"supercluster/secrets/envelope"
)

// This file binds the request ID of a write to its request.

// DigestRequest notes what the request of a call asks for, if it has a request ID. It must run before a handler can change the request.
func (c *Call) DigestRequest() {
	request, ok := c.Request.(interface {
		proto.Message
		GetOptions() *pb.WriteOptions
	})
	if !ok || request.GetOptions().GetRequestId() == "" {
		return
	}
	// The ID of a placed write follows its home to regions in which the tenant can have another name. Each tenant has its own IDs.
	if p, ok := placedOf(request); ok {
		if p.items == nil {
			defer blank(p.tenant)()
		}
		for _, x := range p.items {
			if hasHome(x.Kind) {
				tenant, _ := placeIn(x.Resource())
				defer blank(tenant)()
			}
		}
	}
	c.digest = registry.DigestRequest(request)
}

func blank(s *string) (restore func()) {
	was := *s
	*s = ""
	return func() { *s = was }
}

// bind adds the hash of the call's request to an operation that has a request ID.
func (w *Writes) bind(ctx context.Context, op *record.Op) {
	if op.RequestID == "" {
		return
	}
	digest := CallFrom(ctx).digest
	var key *envelope.Key
	if digest.HasSecrets() {
		key, _ = w.cfg.Secrets.Resolve("") // a node without the key stores no secret, and at most asks whether the ID is known
	}
	op.RequestHash = digest.Hash(key)
}

// submit has the region apply an operation of a call. Every write of this package that waits for its result passes through it.
func (w *Writes) submit(ctx context.Context, op record.Op) (record.Result, error) {
	w.bind(ctx, &op)
	res, err := w.cfg.Region.Propose(ctx, op)
	if res.Status != record.StatusReused || !CallFrom(ctx).digest.HasSecrets() {
		return res, err
	}
	// The key may have been rotated since the first attempt.
	known, checkErr := w.firstRequest(&op)
	if checkErr != nil {
		return record.Result{}, checkErr
	}
	first := known.Hash
	if first.Content != op.RequestHash.Content || first.Key == op.RequestHash.Key {
		return res, err
	}
	key, checkErr := w.keyOf(first)
	if checkErr != nil {
		return record.Result{}, checkErr
	}
	if op.RequestHash = CallFrom(ctx).digest.Hash(key); op.RequestHash != first {
		return res, err
	}
	return w.cfg.Region.Propose(ctx, op)
}

// firstRequest returns what is stored with the request ID of an operation.
func (w *Writes) firstRequest(op *record.Op) (record.Request, error) {
	region, ok := w.cfg.Region.(interface {
		Pin() (state.Reader, func(), error)
	})
	if !ok {
		return record.Request{}, nil
	}
	rows, release, err := region.Pin()
	if err != nil {
		return record.Request{}, err
	}
	defer release()
	first, _, err := state.ReadRequest(rows, op.Tenant, op.RequestID)
	return first, err
}

// keyOf returns the key of a hash, or nil if it has none.
func (w *Writes) keyOf(h record.RequestHash) (*envelope.Key, error) {
	if h.Key == 0 {
		return nil, nil
	}
	id := fmt.Sprintf("%016x", h.Key)
	key, err := w.cfg.Secrets.Resolve(id)
	if err == nil && (key == nil || key.ID() != id) {
		err = fault.New(fault.IdempotencyExpired, "the request ID was already used, but this node lacks the key to compare the two requests").
			WithHint("nothing was changed; read the record, and use a new request ID if it needs the write")
	}
	return key, err
}
