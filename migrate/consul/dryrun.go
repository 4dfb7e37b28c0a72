package consul

import (
	"context"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// submit runs a transaction that writes to the target. In a dry run, the server only validates it.
func (m *importer) submit(ctx context.Context, ops []operation) (txnResult, error) {
	switch {
	case m.writes():
		return m.target.txn(ctx, ops)
	case !m.validates:
		return txnResult{}, nil
	}
	// If one operation is invalid, the server evaluates the others and writes nothing.
	result, err := m.target.txn(ctx, append(slices.Clip(ops), operation{KV: &keyOperation{Verb: "dry-run"}}))
	result.Errors = slices.DeleteFunc(result.Errors, func(e txnError) bool { return e.OpIndex == len(ops) })
	return result, err
}

// validateLedger fails if an import could not record its changes.
func (m *importer) validateLedger(ctx context.Context) error {
	if m.report.Total(Created)+m.report.Total(Updated)+m.report.Total(Deleted) == 0 {
		return nil
	}
	result, err := m.submit(ctx, []operation{{KV: &keyOperation{Verb: "set", Key: m.ledger.prefix + "0"}}})
	if err == nil && len(result.Errors) > 0 {
		return ledgerError("write", result.Errors[0].What)
	}
	return err
}

// submitPolicies is submit for the resources of an intention. It returns the reason if the server
// rejects them.
func (m *importer) submitPolicies(ctx context.Context, have, want policies) (failure string, err error) {
	switch {
	case m.writes():
		return m.native.replace(ctx, have, want)
	case !m.validates || len(want) == 0:
		return "", nil
	}
	ctx, cancel := context.WithTimeout(ctx, m.native.Timeout)
	defer cancel()
	res, err := pb.NewResourceServiceClient(m.native.Conn).CheckResources(ctx, &pb.CheckResourcesRequest{Documents: want.documents()})
	for _, result := range res.GetResults() {
		if e := result.GetError(); e != nil {
			return (&fault.Error{Field: e.GetField(), Message: e.GetMessage(), Hint: e.GetHint()}).Text(), nil
		}
	}
	return splitRejection(err)
}
