package httpfilters

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	xdsmatcherv3 "github.com/cncf/xds/go/xds/type/matcher/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	sizev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/body_size_limit/v3"
	bufferv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/buffer/v3"
	compositev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/composite/v3"
	faultv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/fault/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/policy"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
)

const (
	bodyLimitName  = "body_limit"
	bufferName     = "body_buffer"
	statusTooLarge = 413
)

// bodyLimitOf returns the filter that rejects large request bodies. What follows an upgrade is not a body.
func bodyLimitOf(p ir.Policies) (proto.Message, error) {
	limit := p.Transform.GetMaxBodySize()
	if limit == 0 {
		return nil, nil
	}
	if p.Content.Buffers {
		return bufferingLimit(limit)
	}
	upgrade, upgradeErr := isUpgrade()
	rule, err := runWhen(negated(upgrade), &sizev3.BodySizeLimit{MaxRequestBytes: wrapperspb.UInt64(limit)})
	return firstRule(rule), errors.Join(upgradeErr, err)
}

// bufferingLimit is the limit for Envoy before 1.40, which must buffer a body of unknown length. That
// would stall a gRPC stream, so calls are rejected. The buffer admits a last chunk of any size, but
// then sets content-length, which content/main.lua checks.
func bufferingLimit(limit uint64) (proto.Message, error) {
	var errs []error
	when := func(p *bodyPredicate, err error) *bodyPredicate {
		errs = append(errs, err)
		return p
	}
	run := func(p *bodyPredicate, filter proto.Message) *xdsmatcherv3.Matcher_MatcherList_FieldMatcher {
		rule, err := runWhen(p, filter)
		errs = append(errs, err)
		return rule
	}
	sized := when(headerMatches("content-length", ".+"))
	rules := firstRule(
		run(when(headerMatches("content-type", `application/grpc([+;].*)?`)), aborting(envoyconf.StatusUnavailable)),
		run(everyPredicate(sized, negated(when(headerMatches("content-length", "0*(?:"+atMost(limit)+")")))), aborting(statusTooLarge)),
		run(everyPredicate(negated(sized), negated(when(isUpgrade()))), &bufferv3.Buffer{MaxRequestBytes: wrapperspb.UInt32(uint32(min(limit, math.MaxUint32)))}),
	)
	return rules, errors.Join(errs...)
}

// bufferSize returns the number of bytes of a body that a transform buffers.
func bufferSize(t *pb.Transform) uint64 {
	if t.GetForwardBody() != pb.BodyForwarding_BODY_FORWARDING_BUFFER {
		return 0
	}
	return min(cmp.Or(t.GetMaxBodySize(), policy.MaxBufferedBody), policy.MaxBufferedBody)
}

// bufferOf returns the filter that reads a body of unknown length and sets its content-length.
func bufferOf(p ir.Policies) (proto.Message, error) {
	size := bufferSize(p.Transform)
	if size == 0 || p.GRPC {
		return nil, nil
	}
	sized, sizedErr := headerMatches("content-length", ".+")
	call, callErr := headerMatches("content-type", `application/grpc([+;].*)?`)
	upgrade, upgradeErr := isUpgrade()
	rule, err := runWhen(everyPredicate(negated(sized), negated(call), negated(upgrade)), &bufferv3.Buffer{MaxRequestBytes: wrapperspb.UInt32(uint32(size))})
	return firstRule(rule), errors.Join(sizedErr, callErr, upgradeErr, err)
}

// bufferForRetries lets the router keep the bodies that a route buffers, so that it can resend them.
func bufferForRetries(out *routev3.Route, r ir.Route) {
	size := bufferSize(r.Policies.Transform)
	for _, b := range r.Backends {
		size = max(size, bufferSize(b.Policies.Transform))
	}
	if size > 0 && out.GetRoute() != nil && !r.GRPC() {
		out.RequestBodyBufferLimit = wrapperspb.UInt64(max(size, envoyconf.BufferLimit))
	}
}

func aborting(status uint32) *faultv3.HTTPFault {
	return &faultv3.HTTPFault{Abort: &faultv3.FaultAbort{
		ErrorType: &faultv3.FaultAbort_HttpStatus{HttpStatus: status}, Percentage: &typev3.FractionalPercent{Numerator: 100},
	}}
}

type bodyPredicate = xdsmatcherv3.Matcher_MatcherList_Predicate

// isUpgrade holds for the handshake of a WebSocket, which declares no body. Envoy removes the upgrade
// header from requests that it does not treat as one.
func isUpgrade() (*bodyPredicate, error) {
	upgrade, upgradeErr := headerMatches("upgrade", ".+")
	sized, sizedErr := headerMatches("content-length", ".*[^0].*")
	chunked, chunkedErr := headerMatches("transfer-encoding", ".+")
	return everyPredicate(upgrade, negated(sized), negated(chunked)), errors.Join(upgradeErr, sizedErr, chunkedErr)
}

func everyPredicate(all ...*bodyPredicate) *bodyPredicate {
	return &bodyPredicate{MatchType: &xdsmatcherv3.Matcher_MatcherList_Predicate_AndMatcher{
		AndMatcher: &xdsmatcherv3.Matcher_MatcherList_Predicate_PredicateList{Predicate: all},
	}}
}

func headerMatches(name, regex string) (*bodyPredicate, error) {
	input, err := Extension("header", &matcherv3.HttpRequestHeaderMatchInput{HeaderName: name})
	return matching(input, &xdsmatcherv3.StringMatcher{MatchPattern: &xdsmatcherv3.StringMatcher_SafeRegex{SafeRegex: &xdsmatcherv3.RegexMatcher{
		EngineType: &xdsmatcherv3.RegexMatcher_GoogleRe2{GoogleRe2: &xdsmatcherv3.RegexMatcher_GoogleRE2{}}, Regex: regex,
	}}}), err
}

func negated(p *bodyPredicate) *bodyPredicate {
	return &bodyPredicate{MatchType: &xdsmatcherv3.Matcher_MatcherList_Predicate_NotMatcher{NotMatcher: p}}
}

func runWhen(p *bodyPredicate, filter proto.Message) (*xdsmatcherv3.Matcher_MatcherList_FieldMatcher, error) {
	packed, err := envoyconf.Pack(filter)
	if err != nil {
		return nil, err
	}
	run, err := Execute(Only(packed))
	return &xdsmatcherv3.Matcher_MatcherList_FieldMatcher{Predicate: p, OnMatch: run}, err
}

func firstRule(rules ...*xdsmatcherv3.Matcher_MatcherList_FieldMatcher) *compositev3.CompositePerRoute {
	return &compositev3.CompositePerRoute{Matcher: &xdsmatcherv3.Matcher{
		MatcherType: &xdsmatcherv3.Matcher_MatcherList_{MatcherList: &xdsmatcherv3.Matcher_MatcherList{Matchers: rules}},
	}}
}

// atMost returns an expression for the decimal numbers from 0 to limit.
func atMost(limit uint64) string {
	digits := strconv.FormatUint(limit, 10)
	all := []string{digits}
	if len(digits) > 1 {
		all = append(all, fmt.Sprintf(`\d{1,%d}`, len(digits)-1))
	}
	for n := range len(digits) {
		if digits[n] > '0' {
			all = append(all, fmt.Sprintf(`%s[0-%c]\d{%d}`, digits[:n], digits[n]-1, len(digits)-n-1))
		}
	}
	return strings.Join(all, "|")
}
