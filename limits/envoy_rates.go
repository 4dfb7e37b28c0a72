package limits

import (
	"context"
	"slices"
	"strconv"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	extprocv3 "github.com/envoyproxy/go-control-plane/envoy/service/ext_proc/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/limits/rule"
)

// maxCharges is more than the limits that policies can put on one request.
const maxCharges = 512

// Register adds the services that proxies ask: Envoy's rate limit service, and ext_proc for connections.
func (s *Service) Register(r grpc.ServiceRegistrar) {
	rates := rlsv3.RateLimitService_ServiceDesc
	rates.HandlerType = (*any)(nil)
	rates.Methods = []grpc.MethodDesc{{
		MethodName: "ShouldRateLimit",
		Handler: func(_ any, ctx context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
			var raw emptypb.Empty // keeps all fields undecoded; see pb.RateCall
			if err := decode(&raw); err != nil {
				return nil, err
			}
			var call pb.RateCall
			if err := proto.Unmarshal(raw.ProtoReflect().GetUnknown(), &call); err != nil {
				return nil, fault.Wrap(fault.Invalid, err, "cannot decode the request")
			}
			if call.GetTokens() != nil {
				return s.grantTokens(ctx, call.GetTokens())
			}
			return s.shouldRateLimit(ctx, &call)
		},
	}}
	r.RegisterService(&rates, s)
	extprocv3.RegisterExternalProcessorServer(r, connectionServer{s: s})
}

func (s *Service) shouldRateLimit(ctx context.Context, call *pb.RateCall) (*rlsv3.RateLimitResponse, error) {
	all, err := s.chargesOf(ctx, call)
	if err != nil {
		return nil, err
	}
	out := &rlsv3.RateLimitResponse{OverallCode: rlsv3.RateLimitResponse_OK}
	if len(all) == 0 {
		return out, nil
	}
	v := s.admit(ctx, all)
	if v.err != nil {
		return nil, v.err
	}
	tell := func(name string, n uint32) {
		out.ResponseHeadersToAdd = append(out.ResponseHeadersToAdd, &corev3.HeaderValue{Key: name, Value: strconv.FormatUint(uint64(n), 10)})
	}
	seconds := uint32((v.wait + time.Second - 1) / time.Second)
	if !v.admitted {
		out.OverallCode, seconds = rlsv3.RateLimitResponse_OVER_LIMIT, max(1, seconds)
		tell("retry-after", seconds)
	}
	tell("x-ratelimit-limit", v.limit)
	tell("x-ratelimit-remaining", v.remaining)
	tell("x-ratelimit-reset", seconds)
	return out, nil
}

// chargesOf reads the rates of a call, without those for other plans.
func (s *Service) chargesOf(ctx context.Context, call *pb.RateCall) ([]charge, error) {
	if n := len(call.GetRates()); n > maxCharges {
		return nil, fault.New(fault.TooLarge, "the request has %d rates, the limit is %d", n, maxCharges)
	}
	var all []charge
	for _, rate := range call.GetRates() {
		var text, plan string
		var values [][]byte
		for _, e := range rate.GetEntries() {
			switch e.GetKey() {
			case rule.Entry:
				text = string(e.GetValue())
			case rule.PlanEntry:
				plan = string(e.GetValue())
			default:
				values = append(values, []byte(e.GetKey()), e.GetValue())
			}
		}
		x, err := s.chargeOf(ctx, text, true, values...)
		if err != nil {
			return nil, err
		}
		if slices.Contains(x.rule.Plans, rule.ProbePlan) {
			if _, err := s.members(); err != nil {
				return nil, err
			}
		}
		if x.cost = uint32(min(max(1, rate.GetCost().GetValue()), uint64(x.rule.Burst))); x.rule.IsFor(plan) {
			all = append(all, x)
		}
	}
	return all, nil
}

// chargeOf finds the counter that a proxy names, of a rate or of connections.
func (s *Service) chargeOf(ctx context.Context, text string, rate bool, values ...[]byte) (charge, error) {
	t, err := s.tableOf(text, func(tenant string) error { return s.authorize(ctx, tenant) })
	if err != nil {
		return charge{}, err
	}
	if t.rule.IsRate() != rate {
		return charge{}, fault.New(fault.Invalid, "the request confuses a rate limit with a connection limit")
	}
	return charge{t, keyOf(append(values, []byte(text))...), 1}, nil
}
