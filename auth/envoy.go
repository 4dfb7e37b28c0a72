package auth

import (
	"cmp"
	"context"
	"encoding/base64"
	"net/http"
	"slices"
	"strings"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
	rpcstatus "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/policy"
)

// Check says who sent a request, or how to answer it.
func (s *Server) Check(ctx context.Context, in *authv3.CheckRequest) (*authv3.CheckResponse, error) {
	began := time.Now()
	check, err := checkOf(ctx)
	if err != nil {
		return nil, err
	}
	r := &request{check: check, policy: check.GetPolicy(), http: envoyRequest{in.GetAttributes().GetRequest().GetHttp()}, now: s.cfg.Now(), secrets: s.secrets.Load()}
	if names := metadata.ValueFromIncomingContext(ctx, policy.AuthTokenMetadata); len(names) == 1 {
		r.proxyToken = names[0]
	}
	v := s.decide(ctx, r)
	status := cmp.Or(v.Status, http.StatusOK)
	s.checked.Record(ctx, time.Since(began).Seconds(), metric.WithAttributes(attribute.String("tenant", r.policy.GetTenant()), attribute.Int("status", status)))
	return v.forEnvoy(check)
}

func checkOf(ctx context.Context) (*pb.AuthCheck, error) {
	texts := metadata.ValueFromIncomingContext(ctx, policy.AuthCheckMetadata)
	if len(texts) == 0 {
		texts = metadata.ValueFromIncomingContext(ctx, previousCheckMetadata)
	}
	if len(texts) == 1 {
		check := &pb.AuthCheck{}
		if encoded, err := base64.RawURLEncoding.DecodeString(texts[0]); err == nil && proto.Unmarshal(encoded, check) == nil {
			return check, nil
		}
	}
	return nil, fault.New(fault.Invalid, "the call has no policy").WithHint("this service handles policies of kind access; it cannot be used as `external`")
}

// envoyRequest is the Request of an ext_authz call.
type envoyRequest struct {
	*authv3.AttributeContext_HttpRequest
}

func (r envoyRequest) HeaderValues(name, separator string) (joined string, count int) {
	var all []string
	for _, h := range r.GetHeaderMap().GetHeaders() {
		if h.GetKey() == name {
			all = append(all, string(h.GetRawValue()))
		}
	}
	return strings.Join(all, separator), len(all)
}

func (v *Verdict) forEnvoy(check *pb.AuthCheck) (*authv3.CheckResponse, error) {
	if v.Status != 0 {
		return &authv3.CheckResponse{
			Status: &rpcstatus.Status{Code: int32(codes.PermissionDenied)},
			HttpResponse: &authv3.CheckResponse_DeniedResponse{DeniedResponse: &authv3.DeniedHttpResponse{
				Status: &typev3.HttpStatus{Code: typev3.StatusCode(v.Status)}, Headers: headers(v.Headers...), Body: v.Text,
			}},
		}, nil
	}
	ok := &authv3.OkHttpResponse{Headers: headers(v.Headers...)}
	if v.Remove != "" {
		ok.HeadersToRemove = []string{v.Remove}
	}
	fields := map[string]any{check.GetConsumerKey(): v.Consumer, check.GetPlanKey(): v.Plan}
	if v.Claims != nil {
		fields = map[string]any{check.GetClaimsKey(): v.Claims}
	}
	verified, err := structpb.NewStruct(fields)
	if err != nil {
		return nil, err
	}
	return &authv3.CheckResponse{Status: &rpcstatus.Status{}, HttpResponse: &authv3.CheckResponse_OkResponse{OkResponse: ok}, DynamicMetadata: verified}, nil
}

// headers makes headers of names and values, without the empty ones.
func headers(pairs ...string) (all []*corev3.HeaderValueOption) {
	for pair := range slices.Chunk(pairs, 2) {
		action := corev3.HeaderValueOption_OVERWRITE_IF_EXISTS_OR_ADD
		if pair[0] == setCookie || pair[0] == wwwAuthenticate {
			action = corev3.HeaderValueOption_APPEND_IF_EXISTS_OR_ADD
		}
		if pair[1] != "" {
			all = append(all, &corev3.HeaderValueOption{Header: &corev3.HeaderValue{Key: pair[0], Value: strings.ToValidUTF8(pair[1], "?")}, AppendAction: action})
		}
	}
	return all
}
