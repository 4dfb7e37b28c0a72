package httpfilters

import (
	"fmt"

	headersv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
	"google.golang.org/protobuf/proto"

	"supercluster/registry/policy"
	"supercluster/xds/ir"
)

const statusTooManyRequests = 429

// statusScript changes the status of a response that the local rate limit has sent. A gRPC call keeps its code.
const statusScript = `function envoy_on_response(handle)
  local headers = handle:headers()
  if headers:get(%[1]q) == "local_rate_limited" and headers:get(":status") == "429" then
    headers:replace(":status", "%[2]d")
  end
  headers:remove(%[1]q)
end
`

// statusFilters returns the filters for the status of the most specific limit that has one. Envoy's own
// setting applies to all routes of a host.
func statusFilters(p ir.Policies) []proto.Message {
	var status uint32
	for _, level := range p.Limit.GetLevels() {
		if level.GetStatus() != 0 {
			status = level.GetStatus()
		}
	}
	if status == 0 || status == statusTooManyRequests {
		return nil
	}
	const cause = policy.ScratchHeaderPrefix + "cause"
	tell := &headersv3.Mutations{}
	tell.ResponseMutations = append(tell.ResponseMutations, writing(cause, "%RESPONSE_CODE_DETAILS%", overwrite, true))
	// Responses pass the filters in reverse order.
	return []proto.Message{scriptFilter(fmt.Sprintf(statusScript, cause, status)), &headersv3.HeaderMutation{Mutations: tell}}
}
