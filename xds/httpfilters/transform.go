package httpfilters

import (
	"cmp"
	"slices"

	headersv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/ir"
)

const headersName = "envoy.filters.http.header_mutation"

// headersOf returns the filter that changes headers.
func headersOf(p ir.Policies) (proto.Message, error) {
	filter := headerFilter(p.Transform)
	if before, after := cacheMutations(p); len(before)+len(after) > 0 {
		filter = cmp.Or(filter, &headersv3.HeaderMutationPerRoute{Mutations: &headersv3.Mutations{}})
		filter.Mutations.RequestMutations = slices.Concat(before, filter.GetMutations().GetRequestMutations(), after)
	}
	if filter == nil {
		return nil, nil
	}
	return filter, nil
}

// headerFilter returns the header changes of a transform, or nil if it has none.
func headerFilter(t *pb.Transform) *headersv3.HeaderMutationPerRoute {
	request, response := requestMutations(t), mutations(t.GetResponse().GetHeaders())
	if hasCORS(t) {
		// The policy decides which origins may read a response, not the service.
		response = slices.Concat(mutations(&pb.HeaderChange{Remove: []string{allowOrigin}}), response, varyByOrigin(t))
	}
	if len(request)+len(response) == 0 {
		return nil
	}
	all := &headersv3.Mutations{RequestMutations: request, ResponseMutations: response}
	enableStringFunctions(all)
	return &headersv3.HeaderMutationPerRoute{Mutations: all}
}

// ReleaseServerHeader stops a listener from overwriting the server header if the transform for all of
// its responses changes that header.
func ReleaseServerHeader(m *hcmv3.HttpConnectionManager, general *pb.Transform) {
	if changesHeader(general.GetResponse().GetHeaders(), "server") {
		m.ServerHeaderTransformation = hcmv3.HttpConnectionManager_PASS_THROUGH
	}
}
