package subscribe

import (
	"encoding/json"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/plan"
)

// serviceValue is the value of a service entry.
type serviceValue struct {
	Protocol  string     `json:"protocol"`
	LastKnown bool       `json:"last_known"`
	Endpoints []endpoint `json:"endpoints"`
}

type endpoint struct {
	Instance string  `json:"instance"`
	Address  string  `json:"address"`
	Port     uint16  `json:"port"`
	Weight   uint32  `json:"weight"`
	Share    float64 `json:"share"`
	Priority int     `json:"priority"`
	Health   string  `json:"health"`
	Region   string  `json:"region"`
	Zone     string  `json:"zone"`

	Tags     []string          `json:"tags,omitempty"`
	Metadata map[string]string `json:"metadata,omitempty"`
}

// serviceEntry returns the entry for the plan of a service. labels returns the instance whose tags
// and metadata an endpoint shows, or nil.
func serviceEntry(name string, p *plan.Plan, labels func(*plan.Endpoint) *pb.Instance) *pb.TargetEntry {
	value := serviceValue{LastKnown: p.LastKnown(), Endpoints: []endpoint{}}
	if p.Protocol != pb.Protocol_PROTOCOL_UNSPECIFIED {
		value.Protocol = strings.ToLower(strings.TrimPrefix(p.Protocol.String(), "PROTOCOL_"))
	}
	for priority, tier := range p.Tiers {
		var total float64
		for _, l := range tier.Localities {
			total += float64(l.Weight)
		}
		for _, l := range tier.Localities {
			for i := range l.Endpoints {
				e := &l.Endpoints[i]
				instance := labels(e)
				value.Endpoints = append(value.Endpoints, endpoint{
					Instance: e.Instance, Address: e.Address(), Port: e.Addr.Port(),
					Weight: e.InstanceWeight(), Share: float64(e.Weight) / total, Priority: priority,
					Health: strings.ToLower(strings.TrimPrefix(e.Health.String(), "HEALTH_")), Region: e.Region, Zone: e.Zone,
					Tags: instance.GetTags(), Metadata: instance.GetMetadata(),
				})
			}
		}
	}
	text, err := json.Marshal(value)
	if err != nil {
		return &pb.TargetEntry{Name: name, Format: "json", Error: err.Error()}
	}
	return &pb.TargetEntry{Name: name, Format: "json", Value: string(text)}
}
