package router

import (
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/types/known/anypb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/proxy/internal/filter"
	"supercluster/proxy/internal/message"
)

// Policies build the filters of a Table.
type Policies struct {
	// Builders are in the order in which a request passes their filters.
	Builders []filter.Builder
	// Tracing returns the filter that precedes them on a listener.
	Tracing func(*pb.BuiltinTracing) filter.Filter
	// Responded, if set, sees the response to each request before the client does.
	Responded func(*message.Request, *message.Response)
}

var errNoPolicies = errors.New("this proxy applies no policies")

// Use sets the policies, before the first host or listener. Without them, a route that has one returns 503.
func (t *Table) Use(p Policies) { t.policies = p }

func (t *Table) build(p *pb.BuiltinPolicies, scope *filter.Scope) (all []filter.Filter, err error) {
	if len(t.policies.Builders) == 0 {
		return nil, errNoPolicies
	}
	if err := implemented.Check(p); err != nil {
		return nil, err
	}
	for _, build := range t.policies.Builders {
		f, err := build(p, scope)
		if err != nil {
			return nil, err
		}
		if f != nil {
			all = append(all, f)
		}
	}
	return all, nil
}

// filters returns those of a route or a backend. The caller reads the configurations named in others.
func (c *compiler) filters(configs map[string]*anypb.Any, others ...string) []filter.Filter {
	for name := range configs {
		if name != policiesName && !slices.Contains(others, name) {
			c.fail(fmt.Errorf("the built-in proxy does not support the filter %s", name))
		}
	}
	config := configs[policiesName]
	all, built := c.built[string(config.GetValue())]
	if config == nil || built {
		return all
	}
	p := &pb.BuiltinPolicies{}
	err := config.UnmarshalTo(p)
	if err == nil {
		all, err = c.build(p, &c.host.scope)
	}
	if c.fail(err); err == nil {
		key := string(config.GetValue())
		c.built[key], c.traits[key] = all, traitsOf(p)
	}
	return all
}

func behind(filters []filter.Filter, a action) action {
	if len(filters) == 0 {
		return a
	}
	return actionFunc(filter.Chain(filters, a.serve))
}

// Sign builds a filter that sets the Date and Server headers early, so that the filters before it can change them.
func (t *Table) Sign(p *pb.BuiltinPolicies, _ *filter.Scope) (f filter.Filter, _ error) {
	if p.GetTransform().GetResponse().GetHeaders() != nil {
		f = func(r *message.Request, next filter.Next) *message.Response { return t.sign(next(r)) }
	}
	return f, nil
}
