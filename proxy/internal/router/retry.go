package router

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	prioritiesv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/retry/priority/previous_priorities/v3"

	"supercluster/proxy/internal/forward"
	"supercluster/proxy/internal/message"
	"supercluster/xds/envoyconf"
)

const defaultBackoff = 25 * time.Millisecond

// grpcStatuses are the values of grpc-status by their names in retry_on.
var grpcStatuses = map[string]string{"cancelled": "1", "deadline-exceeded": "4", "resource-exhausted": "8", "internal": "13", "unavailable": "14"}

// responseTest reports whether a response is retried.
type responseTest = func(*message.Response) bool

// policy compiles the timeouts and retries of a route.
func (c *compiler) policy(m *routev3.RouteAction) forward.Policy {
	retry := cmp.Or(m.GetRetryPolicy(), c.source.GetRetryPolicy())
	p := forward.Policy{
		Total: m.GetTimeout().AsDuration(), Try: retry.GetPerTryTimeout().AsDuration(), Retries: int(retry.GetNumRetries().GetValue()),
		Backoff: cmp.Or(retry.GetRetryBackOff().GetBaseInterval().AsDuration(), defaultBackoff),
		Hedge:   m.GetHedgePolicy().GetHedgeOnPerTryTimeout(), Reselect: int(retry.GetHostSelectionRetryMaxAttempts()),
	}
	if p.Total > 0 && p.Try >= p.Total {
		p.Try = 0
	}
	if config := retry.GetRetryPriority(); config != nil {
		var priorities prioritiesv3.PreviousPrioritiesConfig
		c.fail(config.GetTypedConfig().UnmarshalTo(&priorities))
		p.TriesPerPriority = int(priorities.GetUpdateFrequency())
	}
	for _, predicate := range retry.GetRetryHostPredicate() {
		if predicate.GetName() != envoyconf.PreviousHostsName {
			c.fail(fmt.Errorf("the built-in proxy does not support %s", predicate.GetName()))
		}
	}
	var tests []responseTest
	for on := range strings.SplitSeq(retry.GetRetryOn(), ",") {
		switch on {
		case "", "connect-failure", "refused-stream", "reset-before-request":
		case "reset":
			p.OnReset = true
		default:
			tests = append(tests, c.responseTests(on, retry)...)
		}
	}
	if len(tests) > 0 {
		p.OnResponse = func(res *message.Response) bool {
			return slices.ContainsFunc(tests, func(test responseTest) bool { return test(res) })
		}
	}
	return p
}

func (c *compiler) responseTests(on string, retry *routev3.RetryPolicy) (tests []responseTest) {
	switch status := grpcStatuses[on]; {
	case status != "":
		tests = append(tests, func(res *message.Response) bool { return res.Header.Get("grpc-status") == status })
	case on == "retriable-status-codes":
		statuses := retry.GetRetriableStatusCodes()
		tests = append(tests, func(res *message.Response) bool { return slices.Contains(statuses, uint32(res.Status)) })
	case on == "retriable-headers":
		for _, h := range retry.GetRetriableHeaders() {
			accepts, options := c.header(h)
			tests = append(tests, func(res *message.Response) bool {
				if value, found := res.Header.Lookup(h.GetName()); found {
					return accepts(value) != options.Invert
				}
				return options.IfMissing
			})
		}
	default:
		c.fail(fmt.Errorf("the built-in proxy does not support retries on %s", on))
	}
	return tests
}
