package region

import (
	"context"

	"supercluster/region/node"
	"supercluster/region/record"
)

// Propose has the region apply one operation, exactly once, and gives its result. A status other than OK comes
// back as an error too. Retries of what the log dropped happen inside, until ctx ends.
func (r *Region) Propose(ctx context.Context, op record.Op) (record.Result, error) {
	n, err := r.nodeFor(&op)
	if err != nil {
		return record.Result{}, err
	}
	result, err := n.Propose(ctx, op)
	if err != nil {
		return record.Result{}, err
	}
	return result, result.Fault(&op)
}

// Submit is Propose without the wait, as node.Node.Submit describes. A status other than OK is not an error here.
func (r *Region) Submit(ctx context.Context, op record.Op, done func(record.Result, error)) error {
	n, err := r.nodeFor(&op)
	if err != nil {
		return err
	}
	return n.Submit(ctx, op, done)
}

// Flush has the submitted operations proposed.
func (r *Region) Flush() {
	if p := r.parts.Load(); p != nil {
		p.node.Flush()
	}
}

// nodeFor returns the node that proposes an operation, if every member can apply it.
func (r *Region) nodeFor(op *record.Op) (*node.Node, error) {
	p := r.parts.Load()
	if p == nil {
		return nil, errStarting
	}
	if op.HasRequestHashes() && !p.bindsRequests() {
		op.DropRequestHashes()
	}
	return p.node, p.allApply(op.Level())
}
