package query

import (
	"fmt"
	"regexp"
	"time"

	"supercluster/api/consul/wire"
)

// Limits of prepared queries.
const (
	maxQueries    = 4096 // in a namespace
	maxBodyBytes  = 32 << 10
	maxNameBytes  = 512
	maxRegexpSize = 1024
)

// hiddenToken replaces the token of a definition.
const hiddenToken = "<hidden>"

// Definition is a prepared query as clients write and read it.
type Definition struct {
	ID       string
	Name     string
	Session  string
	Token    string
	Template TemplateOptions
	Service  Selector
	DNS      DNSOptions
	wire.Indexes
}

// TemplateOptions make a query a template if Type is set.
type TemplateOptions struct {
	Type            string
	Regexp          string
	RemoveEmptyTags bool
}

// Selector selects the instances of a service.
type Selector struct {
	Service        string
	SamenessGroup  string
	Failover       Failover
	OnlyPassing    bool
	IgnoreCheckIDs []string
	Near           string
	Tags           []string
	NodeMeta       map[string]string
	ServiceMeta    map[string]string
	Connect        bool
	Peer           string
	Namespace      string `json:",omitempty"`
	Partition      string `json:",omitempty"`
}

// Failover lists where to look if no instance is selected.
type Failover struct {
	NearestN    int
	Datacenters []string
	Targets     []FailoverTarget
}

// FailoverTarget is a region, a namespace, or both.
type FailoverTarget struct {
	Peer       string
	Datacenter string
	Namespace  string `json:",omitempty"`
	Partition  string `json:",omitempty"`
}

// DNSOptions apply when a query is executed through DNS.
type DNSOptions struct{ TTL string }

func (d *Definition) isTemplate() bool { return d.Template.Type != "" }

// isNamed reports whether the query can be found without its ID. A template can have the empty name.
func (d *Definition) isNamed() bool { return d.Name != "" || d.isTemplate() }

var uuidPattern = regexp.MustCompile(`^[[:xdigit:]]{8}(-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}$`)

// problem is an error whose text Consul's clients may match.
type problem string

func (p problem) Error() string { return string(p) }

func problemf(format string, args ...any) error { return problem(fmt.Sprintf(format, args...)) }

// validate checks everything except the template.
func (d *Definition) validate(tenant string) error {
	failover := &d.Service.Failover
	switch {
	case !d.isNamed() && d.Session == "":
		return problem("Must be bound to a session")
	case len(d.Name) > maxNameBytes:
		return problemf("Name is longer than %d bytes", maxNameBytes)
	case d.Service.Service == "":
		return problem("Must provide a Service name to query")
	case failover.NearestN < 0:
		return problemf("Bad NearestN '%d', must be >= 0", failover.NearestN)
	case len(failover.Targets) > 0 && (failover.NearestN > 0 || len(failover.Datacenters) > 0):
		return problem("Targets cannot be populated with NearestN or Datacenters")
	case d.Service.SamenessGroup != "":
		return problem("SamenessGroup is not supported: use Failover")
	}
	for _, t := range append([]FailoverTarget{{Peer: d.Service.Peer, Partition: d.Service.Partition}}, failover.Targets...) {
		if t.Peer != "" {
			return problem("Peer is not supported: name a federated region as the Datacenter of a failover")
		}
		if t.Partition != "" && t.Partition != tenant {
			return problemf("Partition '%s' is not that of the query, '%s'", t.Partition, tenant)
		}
	}
	if _, blank := d.Service.NodeMeta[""]; blank {
		return problem("NodeMeta has an empty key")
	}
	_, err := d.DNS.Duration()
	return err
}

// Duration returns the TTL, or 0 if there is none.
func (o DNSOptions) Duration() (time.Duration, error) {
	if o.TTL == "" {
		return 0, nil
	}
	ttl, err := time.ParseDuration(o.TTL)
	if err != nil {
		return 0, problemf("Bad DNS TTL '%s': %v", o.TTL, err)
	}
	if ttl < 0 {
		return 0, problemf("DNS TTL '%d', must be >=0", ttl)
	}
	return ttl, nil
}
