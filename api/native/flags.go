package native

import (
	"context"

	"google.golang.org/protobuf/proto"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client/flags"
	"supercluster/internal/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/flagspec"
)

// maxEvaluations limits the size of a response of EvaluateFlags.
const maxEvaluations = 16 << 20

type flagService struct {
	pb.UnimplementedFlagServiceServer
	api *API
}

func (s flagService) EvaluateFlag(ctx context.Context, req *pb.EvaluateFlagRequest) (*pb.EvaluateFlagResponse, error) {
	ref := registry.RefTo(record.KindFlag, req.GetTenant(), req.GetNamespace(), req.GetName())
	if err := core.CallFrom(ctx).Decide(core.About(access.VerbGet, ref)); err != nil {
		return nil, err
	}
	attributes, err := flagContext(req.GetContext())
	if err != nil {
		return nil, err
	}
	v, header, err := s.read(ctx, ref.NamespaceKey, req.GetRead(), func(t core.Touched) { t.Name(ref.Tenant, ref.Namespace, ref.Name) })
	if err != nil {
		return nil, err
	}
	f, ok := v.Flag(ref.NamespaceKey, ref.Name)
	if !ok {
		return nil, ref.Missing(0)
	}
	return &pb.EvaluateFlagResponse{Header: header, Evaluation: evaluate(f, attributes)}, nil
}

func (s flagService) EvaluateFlags(ctx context.Context, req *pb.EvaluateFlagsRequest) (*pb.EvaluateFlagsResponse, error) {
	in := registry.NamespaceOf(req.GetTenant(), req.GetNamespace())
	visible, err := visibleIn(ctx, access.VerbGet, record.KindFlag, in.Tenant, in.Namespace)
	if err != nil {
		return nil, err
	}
	attributes, err := flagContext(req.GetContext())
	if err != nil {
		return nil, err
	}
	v, header, err := s.read(ctx, in, req.GetRead(), func(t core.Touched) { t.Prefix(in.Tenant, in.Namespace, req.GetPrefix()) })
	if err != nil {
		return nil, err
	}
	resp, size := &pb.EvaluateFlagsResponse{Header: header}, 0
	for f := range v.Flags(in, req.GetPrefix()) {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if !visible.one(in.Tenant, in.Namespace, f.Message.GetName()) {
			continue
		}
		e := evaluate(f, attributes)
		if size += proto.Size(e); size > maxEvaluations {
			return nil, fault.New(fault.TooLarge, "the values of the flags exceed %s", fault.Size(maxEvaluations)).
				WithHint("select fewer flags with a prefix, a namespace or the names in a role")
		}
		resp.Evaluations = append(resp.Evaluations, e)
	}
	return resp, nil
}

// read returns a view that has the namespace and satisfies the read options.
func (s flagService) read(ctx context.Context, in registry.NamespaceKey, o *pb.ReadOptions, homes func(core.Touched)) (*core.Reading, *pb.ReadHeader, error) {
	v, header, err := s.api.core.Reads.View(ctx, o, record.ClassConfig)
	if err != nil {
		return nil, nil, err
	}
	if _, err := v.Resolve("", in.Tenant, in.Namespace); err != nil {
		return nil, nil, err
	}
	return v, header, v.Bounded(o, homes)
}

func evaluate(f *registry.FlagView, attributes flags.Context) *pb.FlagEvaluation {
	def := f.Message
	if f.Err != nil {
		return &pb.FlagEvaluation{Name: def.GetName(), Reason: flags.ReasonError, Error: f.Err.Error()}
	}
	r := f.Compiled.Evaluate(attributes)
	return &pb.FlagEvaluation{
		Name: def.GetName(), Type: flagspec.TypeName(def), Value: def.GetVariants()[r.Variant], Variant: r.Variant, Reason: r.Reason, Rule: r.Rule,
	}
}
