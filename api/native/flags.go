package native

import (
	"context"
	"iter"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client/flags"
	"supercluster/internal/base/fault"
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
	v, header, err := s.read(ctx, ref.NamespaceKey, req.GetRead())
	if err != nil {
		return nil, err
	}
	if o := core.OverrideNamed(v.View, ref); o != nil && core.SeesOverrides(core.CallFrom(ctx).Caller, req.GetRead()) {
		e := evaluate(o.Flag, attributes)
		e.OverrideExpires = timestamppb.New(o.Expires)
		return &pb.EvaluateFlagResponse{Header: header, Evaluation: e}, nil
	}
	if err := v.Bounded(req.GetRead(), func(t core.Touched) { t.Name(ref.Tenant, ref.Namespace, ref.Name) }); err != nil {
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
	v, header, err := s.read(ctx, in, req.GetRead())
	if err != nil {
		return nil, err
	}
	overridden := core.SeesOverrides(core.CallFrom(ctx).Caller, req.GetRead())
	if err := v.Bounded(req.GetRead(), func(t core.Touched) { t.Prefix(in.Tenant, in.Namespace, req.GetPrefix()) }); err != nil {
		if overridden && core.HasOverrideUnder(v.View, registry.Ref{NamespaceKey: in, Kind: record.KindFlag, Name: req.GetPrefix()}) {
			err = core.TooOldWithOverrides(err)
		}
		return nil, err
	}
	resp, size := &pb.EvaluateFlagsResponse{Header: header}, 0
	for f, expires := range servedFlags(v.View, in, req.GetPrefix(), overridden) {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if !visible.one(in.Tenant, in.Namespace, f.Message.GetName()) {
			continue
		}
		e := evaluate(f, attributes)
		e.OverrideExpires = expires
		if size += proto.Size(e); size > maxEvaluations {
			return nil, fault.New(fault.TooLarge, "the values of the flags exceed %s", fault.Size(maxEvaluations)).
				WithHint("select fewer flags with a prefix, a namespace or the names in a role")
		}
		resp.Evaluations = append(resp.Evaluations, e)
	}
	return resp, nil
}

// read returns a view that has the namespace and meets the consistency level.
func (s flagService) read(ctx context.Context, in registry.NamespaceKey, o *pb.ReadOptions) (*core.Reading, *pb.ReadHeader, error) {
	v, header, err := s.api.core.Reads.View(ctx, o, record.ClassConfig)
	if err != nil {
		return nil, nil, err
	}
	if _, err := v.Resolve("", in.Tenant, in.Namespace); err != nil {
		return nil, nil, err
	}
	return v, header, nil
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

// servedFlags lists the flags with a prefix by name. An override comes with its expiry.
func servedFlags(v *registry.View, in registry.NamespaceKey, prefix string, overridden bool) iter.Seq2[*registry.FlagView, *timestamppb.Timestamp] {
	return func(yield func(*registry.FlagView, *timestamppb.Timestamp) bool) {
		tenant, namespace, _ := v.NamespaceIDs(in.Tenant, in.Namespace)
		rest := slices.DeleteFunc(registry.OverridesIn(v, tenant, namespace), func(o *registry.Override) bool {
			return !overridden || o.Flag == nil || !strings.HasPrefix(o.Target.Name, prefix)
		})
		for f := range v.Flags(in, prefix) {
			hidden := false
			for ; len(rest) > 0 && rest[0].Target.Name <= f.Message.GetName(); rest = rest[1:] {
				if hidden = rest[0].Target.Name == f.Message.GetName(); !yield(rest[0].Flag, timestamppb.New(rest[0].Expires)) {
					return
				}
			}
			if !hidden && !yield(f, nil) {
				return
			}
		}
		for _, o := range rest {
			if !yield(o.Flag, timestamppb.New(o.Expires)) {
				return
			}
		}
	}
}
