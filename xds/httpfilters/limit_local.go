package httpfilters

import (
	"fmt"
	"math"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	localv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/local_ratelimit/v3"
	setmetadatav3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/set_metadata/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"supercluster/limits/rule"
	"supercluster/registry/policy"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
)

// Envoy has a bucket for each place where a local limit is configured, and a route is several places: one for safe methods, one for others,
// one for each backend. So the buckets are in the virtual host (limitName), and a route only marks its requests with the rates that
// they count for (ratesName, also the namespace of these marks).
const (
	ratesName = "rates"
	// LimitName is the name of the filter for local rate limits.
	LimitName = "limit"
	// maxKeys is how many clients an Envoy counts apart for each rate. It forgets the one that was silent for longest.
	maxKeys = 10_000
)

// mark is how the requests of a route count for a local rate.
type mark struct {
	rate
	name string
	// tells: answers say what is left. With global rates those do, and the headers would be there twice.
	tells bool
}

func marksOf(p ir.Policies) []mark {
	var all []mark
	tells := len(ratesIn(p, true)) == 0
	for _, r := range ratesIn(p, false) {
		all = append(all, mark{r, fmt.Sprintf("%d;%t;%s", r.cost, tells, r.String()), tells})
	}
	return all
}

// ratesOf returns the filter that marks the requests of a route.
func ratesOf(p ir.Policies) (proto.Message, error) {
	all := marksOf(p)
	if len(all) == 0 {
		return nil, nil
	}
	marks := &structpb.Struct{Fields: map[string]*structpb.Value{}}
	for _, m := range all {
		marks.Fields[m.name] = structpb.NewStringValue(m.String())
	}
	return &setmetadatav3.Config{Metadata: []*setmetadatav3.Metadata{{MetadataNamespace: ratesName, Value: marks}}}, nil
}

// LimitHost gives a virtual host the buckets of all local rates of its routes.
func LimitHost(vh *routev3.VirtualHost, host ir.Host) error {
	var marks []mark
	for _, r := range host.Routes {
		marks = append(marks, marksOf(r.Policies)...)
		for _, b := range r.Backends {
			marks = append(marks, marksOf(b.Policies)...)
		}
	}
	if len(marks) == 0 {
		return nil
	}
	filter, err := envoyconf.Pack(counting(marks))
	vh.TypedPerFilterConfig = map[string]*anypb.Any{LimitName: filter}
	return err
}

func counting(marks []mark) *localv3.LocalRateLimit {
	all := &corev3.RuntimeFractionalPercent{DefaultValue: &typev3.FractionalPercent{Numerator: 100}}
	out := &localv3.LocalRateLimit{
		StatPrefix: LimitName, FilterEnabled: all, FilterEnforced: all, EnableRetryAfterHeader: true, RateLimitedAsResourceExhausted: true,
		MaxDynamicDescriptors: wrapperspb.UInt32(maxKeys), AlwaysConsumeDefaultTokenBucket: wrapperspb.Bool(false),
		TokenBucket: bucket(rule.Rule{Requests: math.MaxInt32, Burst: math.MaxInt32, Per: policy.RateStep}), // for requests without a mark
	}
	named, counted := map[string]bool{}, map[string]bool{}
	for _, m := range marks {
		if named[m.name] {
			continue
		}
		named[m.name] = true
		for _, d := range m.descriptors(fromMetadata(rule.Entry, "", ratesName, m.name).action) {
			if m.tells {
				d.XRatelimitOption = routev3.RateLimit_DRAFT_VERSION_03
			}
			out.RateLimits = append(out.RateLimits, d)
		}
		if !counted[m.String()] {
			counted[m.String()] = true
			out.Descriptors = append(out.Descriptors, m.buckets()...)
		}
	}
	return out
}

// buckets returns the buckets of a rate. An entry without a value has one for each value.
func (r rate) buckets() []*ratelimitv3.LocalRateLimitDescriptor {
	var all []*ratelimitv3.LocalRateLimitDescriptor
	for _, form := range r.keyForms() {
		entries := []*ratelimitv3.RateLimitDescriptor_Entry{{Key: rule.Entry, Value: r.String()}}
		for _, part := range form {
			entries = append(entries, &ratelimitv3.RateLimitDescriptor_Entry{Key: part.entry})
		}
		all = append(all, &ratelimitv3.LocalRateLimitDescriptor{Entries: entries, TokenBucket: bucket(r.Rule)})
	}
	return all
}

// bucket holds as many requests as may come at once, and gets new ones evenly.
func bucket(r rule.Rule) *typev3.TokenBucket {
	return &typev3.TokenBucket{MaxTokens: r.Burst, TokensPerFill: wrapperspb.UInt32(r.Requests), FillInterval: durationpb.New(r.Per)}
}
