package node

import (
	"context"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"

	"supercluster/api/native"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

// apiRegion returns the region as the API uses it.
func (e env) apiRegion() native.Region {
	if tracer := e.telemetry.Tracer("region"); tracer != nil {
		return tracedRegion{e.gated, tracer}
	}
	return e.gated
}

// tracedRegion adds a span for each write that is part of a sampled trace.
type tracedRegion struct {
	gatedRegion
	tracer trace.Tracer
}

// Propose creates the span raft.commit, from the proposal until this node has applied the entry.
func (r tracedRegion) Propose(ctx context.Context, op record.Op) (record.Result, error) {
	if !trace.SpanContextFromContext(ctx).IsSampled() {
		return r.gatedRegion.Propose(ctx, op)
	}
	ctx, span := r.tracer.Start(ctx, "raft.commit")
	defer span.End()
	res, err := r.gatedRegion.Propose(ctx, op)
	if err != nil {
		span.SetStatus(codes.Error, fault.KindOf(err).String())
	} else {
		span.SetAttributes(attribute.Int64("supercluster.revision", int64(res.Revision)))
	}
	return res, err
}
