package resources

import (
	"slices"
	"strings"

	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	headersv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/ir"
)

const headersName = "envoy.filters.http.header_mutation"

// headersOf returns the filter that changes headers.
func headersOf(p ir.Policies) (proto.Message, error) {
	if filter := headerFilter(p.Transform); filter != nil {
		return filter, nil
	}
	return nil, nil
}

// headerFilter returns the header changes of a transform, or nil if it has none.
func headerFilter(t *pb.Transform) *headersv3.HeaderMutationPerRoute {
	request, response := mutations(t.GetRequest().GetHeaders()), mutations(t.GetResponse().GetHeaders())
	if hasCORS(t) {
		// The policy decides which origins may read a response, not the service.
		response = slices.Concat(mutations(&pb.HeaderChange{Remove: []string{allowOrigin}}), response, varyByOrigin(t))
	}
	if len(request)+len(response) == 0 {
		return nil
	}
	return &headersv3.HeaderMutationPerRoute{Mutations: &headersv3.Mutations{RequestMutations: request, ResponseMutations: response}}
}

// mutations are in the order in which they happen.
func mutations(h *pb.HeaderChange) []*mutationv3.HeaderMutation {
	var all []*mutationv3.HeaderMutation
	for _, name := range h.GetRemove() {
		all = append(all, &mutationv3.HeaderMutation{Action: &mutationv3.HeaderMutation_Remove{Remove: name}})
	}
	write := func(values map[string]string, action corev3.HeaderValueOption_HeaderAppendAction) {
		eachSorted(values, func(name, value string) {
			value = strings.ReplaceAll(value, "%", "%%") // begins a variable of Envoy
			all = append(all, &mutationv3.HeaderMutation{Action: &mutationv3.HeaderMutation_Append{Append: &corev3.HeaderValueOption{
				Header: &corev3.HeaderValue{Key: name, Value: value}, AppendAction: action, KeepEmptyValue: true,
			}}})
		})
	}
	write(h.GetSet(), corev3.HeaderValueOption_OVERWRITE_IF_EXISTS_OR_ADD)
	write(h.GetAdd(), corev3.HeaderValueOption_APPEND_IF_EXISTS_OR_ADD)
	return all
}
