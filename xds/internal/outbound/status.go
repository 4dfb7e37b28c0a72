package outbound

import (
	"fmt"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
)

// Status describes a table at one moment. It is immutable.
type Status struct {
	// Warnings name the services that policies close, and those whose policies do not all apply.
	Warnings []string
	// Forwarded are the clusters whose policies are part of the listener, sorted.
	Forwarded []string
}

// Status returns the current status.
func (t *Table) Status() *Status {
	var all, forwarded, closed, undefined []string
	for cluster, p := range t.ports {
		if !p.http || p.foreign() {
			forwarded = append(forwarded, cluster)
		}
		switch policies := p.direct.Policies; {
		case p.http && p.foreign() && p.closed():
			closed = append(closed, "the instances of "+cluster)
		case p.http:
		case p.closed():
			closed = append(closed, cluster)
		case p.cluster.Protocol == pb.Protocol_PROTOCOL_TCP:
		case policies.Limit != nil || policies.WAF != nil || policies.Transform != nil || policies.Fault != nil || policies.Resilience != nil:
			undefined = append(undefined, cluster)
		}
	}
	if len(closed) > 0 {
		all = append(all, "connections to "+listed(closed)+" are closed, because an access or waf policy requires HTTP or allows no client")
	}
	if len(undefined) > 0 {
		all = append(all, "calls to "+listed(undefined)+" are forwarded as TCP, so policies for requests do not apply: define the protocol of each service")
	}
	slices.Sort(forwarded)
	return &Status{Warnings: all, Forwarded: forwarded}
}

func listed(names []string) string {
	const limit = 5
	if slices.Sort(names); len(names) > limit {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:limit], ", "), len(names)-limit)
	}
	return strings.Join(names, ", ")
}
