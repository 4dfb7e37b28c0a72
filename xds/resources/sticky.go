package resources

import (
	"fmt"
	"slices"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/envoyconf"
)

// hashed returns the hash policies of a route: headers, then cookies, then the client's address.
// The first that a request has applies.
func hashed(hashes []*pb.Hash) []*routev3.RouteAction_HashPolicy {
	all := byHeaders(hashes)
	for _, h := range hashes {
		if h.GetCookie() == "" {
			continue
		}
		cookie := &routev3.RouteAction_HashPolicy_Cookie{Name: h.GetCookie(), Ttl: h.GetTtl()}
		if h.GetTtl() != nil {
			cookie.Path = "/"
		}
		all = append(all, &routev3.RouteAction_HashPolicy{
			PolicySpecifier: &routev3.RouteAction_HashPolicy_Cookie_{Cookie: cookie}, Terminal: true,
		})
	}
	if slices.ContainsFunc(hashes, (*pb.Hash).GetSource) {
		all = append(all, &routev3.RouteAction_HashPolicy{
			PolicySpecifier: &routev3.RouteAction_HashPolicy_ConnectionProperties_{
				ConnectionProperties: &routev3.RouteAction_HashPolicy_ConnectionProperties{SourceIp: true},
			},
		})
	}
	return all
}

func byHeaders(hashes []*pb.Hash) (all []*routev3.RouteAction_HashPolicy) {
	for _, h := range hashes {
		if h.GetHeader() != "" {
			all = append(all, byHeader(strings.ToLower(h.GetHeader()))) // gRPC metadata keys are lowercase
		}
	}
	return all
}

func byHeader(name string) *routev3.RouteAction_HashPolicy {
	return &routev3.RouteAction_HashPolicy{
		PolicySpecifier: &routev3.RouteAction_HashPolicy_Header_{Header: &routev3.RouteAction_HashPolicy_Header{HeaderName: name}},
		Terminal:        true,
	}
}

const (
	// randomPart matches the start of a UUID. Tracing changes a later digit after routing.
	randomPart       = "[0-9a-f]{8}-[0-9a-f]{4}"
	randomPartLength = 13
)

// firstVisit returns an entry for requests that do not have the cookie of a sticky split yet, if the
// proxy sets that cookie. Envoy generates a cookie only after it has chosen a backend, so the next
// request could reach another one. This entry hashes the request ID and sets it as the cookie.
func firstVisit(entry *routev3.Route) []*routev3.Route {
	if len(entry.GetRoute().GetWeightedClusters().GetClusters()) < 2 {
		return nil
	}
	conditions := []*routev3.HeaderMatcher{envoyconf.Header(envoyconf.RequestID, envoyconf.Pattern(randomPart+"-[-0-9a-f]+"))}
	for _, policy := range entry.GetRoute().GetHashPolicy() {
		conditions = append(conditions, lacking(policy)...)
		cookie := policy.GetCookie()
		if cookie.GetTtl() == nil {
			continue
		}
		first, byID := proto.CloneOf(entry), byHeader(envoyconf.RequestID)
		byID.GetHeader().RegexRewrite = substitute("^("+randomPart+").*", `\1`)
		first.GetRoute().HashPolicy = []*routev3.RouteAction_HashPolicy{byID}
		first.Match.Headers = append(first.Match.Headers, conditions...)
		first.ResponseHeadersToAdd = append(first.ResponseHeadersToAdd, setCookie(cookie))
		return []*routev3.Route{first}
	}
	return nil
}

// lacking matches requests without the header or the cookie of a hash policy.
func lacking(policy *routev3.RouteAction_HashPolicy) (all []*routev3.HeaderMatcher) {
	if h := policy.GetHeader(); h != nil {
		return []*routev3.HeaderMatcher{{Name: h.GetHeaderName(), HeaderMatchSpecifier: &routev3.HeaderMatcher_PresentMatch{}}}
	}
	name := policy.GetCookie().GetName() + "="
	values := []*matcherv3.StringMatcher{{MatchPattern: &matcherv3.StringMatcher_Prefix{Prefix: name}}}
	for _, separator := range []string{" ", ";", ","} { // a comma joins repeated headers
		values = append(values, &matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_Contains{Contains: separator + name}})
	}
	for _, value := range values {
		not := envoyconf.Header("cookie", value)
		not.InvertMatch, not.TreatMissingHeaderAsEmpty = true, true
		all = append(all, not)
	}
	return all
}

// setCookie sets a cookie to the start of the request ID, with the attributes that Envoy uses.
func setCookie(c *routev3.RouteAction_HashPolicy_Cookie) *corev3.HeaderValueOption {
	value := fmt.Sprintf(`%s="%%REQ(%s):%d%%"`, strings.ReplaceAll(c.GetName(), "%", "%%"), envoyconf.RequestID, randomPartLength)
	if seconds := c.GetTtl().GetSeconds(); seconds > 0 {
		value += fmt.Sprintf("; Max-Age=%d", seconds)
	}
	return &corev3.HeaderValueOption{Header: &corev3.HeaderValue{Key: "set-cookie", Value: value + "; Path=/; HttpOnly"}}
}
