package httpfilters

import (
	"cmp"
	"strconv"

	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	headersv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/policy"
	"supercluster/xds/ir"
)

// A script cannot read the request or the origin of a response. This filter writes them into response
// headers, which content/errors.lua removes again.
const (
	errorFactsName = ContentName + ".facts"
	factsHeader    = policy.ScratchHeaderPrefix + "response"
	locationHeader = policy.ScratchHeaderPrefix + "location-" // followed by the number of the redirect, from 1
)

// The defaults of an error page.
const (
	defaultPageType     = "text/html"
	defaultPageRedirect = 302
)

// errorFactsOf returns the filter that describes each response for the error pages and the limits of a route.
func errorFactsOf(p ir.Policies) (proto.Message, error) {
	pages := p.Transform.GetErrorPages()
	if len(pages) == 0 && limitStatus(p) == 0 {
		return nil, nil
	}
	all := []*mutationv3.HeaderMutation{writing(factsHeader, "%REQ(:method)% %RESPONSE_CODE_DETAILS%", overwrite, true)}
	for _, page := range pages {
		if page.GetRedirect() != "" {
			all = append(all, writing(locationHeader+strconv.Itoa(len(all)), templateFormat(ir.LocationTemplate(page.GetRedirect())), overwrite, true))
		}
	}
	return &headersv3.HeaderMutationPerRoute{Mutations: &headersv3.Mutations{ResponseMutations: all}}, nil
}

// errorsContext returns the settings for content/errors.lua. The pages are separate, since the script
// copies what it reads and needs them only for errors.
func errorsContext(pages []*pb.ErrorPage, keepAnswer bool) (settings map[string]any, list []any) {
	redirects := 0
	for _, p := range pages {
		page, status := map[string]any{"statuses": contextSet(p.GetStatuses()), "intercept": p.GetIntercept()}, p.GetStatus()
		switch {
		case p.GetRedirect() != "":
			redirects++
			page["redirect"], status = redirects, cmp.Or(status, defaultPageRedirect)
		case p.GetFile() != "":
			page["file"], page["type"] = p.GetFile(), cmp.Or(p.GetContentType(), defaultPageType)
		default:
			page["body"], page["type"] = p.GetBody(), cmp.Or(p.GetContentType(), defaultPageType)
		}
		if status != 0 {
			page["status"] = strconv.Itoa(int(status))
		}
		list = append(list, page)
	}
	return map[string]any{"redirects": redirects, "keep_answer": keepAnswer}, list
}
