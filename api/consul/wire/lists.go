package wire

// ServiceNode is a service with its node, as /v1/catalog/service returns it.
type ServiceNode struct {
	ID                       string
	Node                     string
	Address                  string
	Datacenter               string
	TaggedAddresses          map[string]string
	NodeMeta                 map[string]string
	ServiceKind              string
	ServiceID                string
	ServiceName              string
	ServiceTags              []string
	ServiceAddress           string
	ServiceTaggedAddresses   map[string]ServiceAddress `json:",omitempty"`
	ServiceWeights           Weights
	ServiceMeta              map[string]string
	ServicePort              int
	ServicePorts             []ServicePort `json:",omitempty"`
	ServiceSocketPath        string
	ServiceEnableTagOverride bool
	ServiceProxy             Proxy
	ServiceConnect           Connect
	ServiceLocality          *Locality
	Namespace                string `json:",omitempty"`
	Partition                string `json:",omitempty"`
	Indexes
}

// NodeServices is the response of /v1/catalog/node.
type NodeServices struct {
	Node     *Node
	Services map[string]*Service
}

// NodeServiceList is the response of /v1/catalog/node-services.
type NodeServiceList struct {
	Node     *Node
	Services []*Service
}
