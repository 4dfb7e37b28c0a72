package wire

import "encoding/json"

// The statuses of a check.
const (
	Passing  = "passing"
	Warning  = "warning"
	Critical = "critical"
)

// The IDs of checks that clients do not define.
const (
	SerfCheck                = "serfHealth"
	NodeMaintenance          = "_node_maintenance"
	ServiceMaintenancePrefix = "_service_maintenance:"
)

// Indexes are the indexes at which something was created and last changed.
type Indexes struct {
	CreateIndex uint64
	ModifyIndex uint64
}

// Locality is the place of a node or service.
type Locality struct {
	Region string
	Zone   string
}

// Node is a node of the catalog.
type Node struct {
	ID              string
	Node            string
	Address         string
	Datacenter      string
	TaggedAddresses map[string]string
	Meta            map[string]string
	Locality        *Locality `json:",omitempty"`
	Indexes
}

// Weights are the weights of a service in SRV records.
type Weights struct {
	Passing int
	Warning int
}

// ServiceAddress is a tagged address of a service.
type ServiceAddress struct {
	Address string
	Port    int
}

// ServicePort is a named port of a service.
type ServicePort struct {
	Name    string
	Port    int
	Default bool
}

// Proxy describes a service that is a proxy of Consul's mesh. It is catalog data, and configures nothing.
type Proxy struct {
	DestinationServiceName string `json:",omitempty"`
	DestinationServiceID   string `json:",omitempty"`
	LocalServiceAddress    string `json:",omitempty"`
	LocalServicePort       int    `json:",omitempty"`
	LocalServiceSocketPath string `json:",omitempty"`
	Mode                   string
	Upstreams              []Upstream `json:",omitempty"`
	MeshGateway            MeshGateway

	Config           map[string]any  `json:",omitempty" bexpr:"-"`
	Expose           Object          `bexpr:"-"`
	TransparentProxy json.RawMessage `json:",omitempty" bexpr:"-"`
	EnvoyExtensions  json.RawMessage `json:",omitempty" bexpr:"-"`
	AccessLogs       json.RawMessage `json:",omitempty" bexpr:"-"`
	MutualTLSMode    string          `json:",omitempty"`
}

// Object is a JSON object that is kept as it was written. Its zero value is {}.
type Object []byte

// MarshalJSON implements json.Marshaler.
func (o Object) MarshalJSON() ([]byte, error) {
	if len(o) == 0 {
		return []byte("{}"), nil
	}
	return o, nil
}

// UnmarshalJSON implements json.Unmarshaler.
func (o *Object) UnmarshalJSON(data []byte) error {
	if *o = nil; string(data) != "{}" && string(data) != "null" {
		*o = append(*o, data...)
	}
	return nil
}

// MeshGateway is how a proxy uses mesh gateways.
type MeshGateway struct {
	Mode string `json:",omitempty"`
}

// Upstream is a destination of a proxy.
type Upstream struct {
	DestinationType      string
	DestinationPartition string `json:",omitempty"`
	DestinationNamespace string `json:",omitempty"`
	DestinationPeer      string `json:",omitempty"`
	DestinationName      string
	Datacenter           string
	LocalBindAddress     string         `json:",omitempty"`
	LocalBindPort        int            `json:",omitempty"`
	LocalBindSocketPath  string         `json:",omitempty"`
	LocalBindSocketMode  string         `json:",omitempty"`
	Config               map[string]any `json:",omitempty" bexpr:"-"`
	MeshGateway          MeshGateway
}

// Connect holds the mesh settings of a service.
type Connect struct {
	Native         bool               `json:",omitempty"`
	SidecarService *ServiceDefinition `json:",omitempty" bexpr:"-"`
}

// Service is a service on a node, as the catalog and the health endpoints return it.
type Service struct {
	Kind              string `json:",omitempty"`
	ID                string
	Service           string
	Tags              []string
	Address           string
	TaggedAddresses   map[string]ServiceAddress `json:",omitempty"`
	Meta              map[string]string
	Port              int           `json:",omitempty"`
	Ports             []ServicePort `json:",omitempty"`
	SocketPath        string        `json:",omitempty"`
	Weights           *Weights
	EnableTagOverride bool
	Proxy             Proxy
	Connect           Connect
	Locality          *Locality `json:",omitempty"`
	PeerName          string
	Namespace         string `json:",omitempty"`
	Partition         string `json:",omitempty"`
	Indexes
}

// Check is a check with its status.
type Check struct {
	Node        string
	CheckID     string
	Name        string
	Status      string
	Notes       string
	Output      string
	ServiceID   string
	ServiceName string
	ServiceTags []string
	Type        string
	Interval    string
	Timeout     string
	ExposedPort int
	Definition  CheckProbe `bexpr:"-"`
	Namespace   string     `json:",omitempty"`
	Partition   string     `json:",omitempty"`
	Indexes
}

// ServiceEntry is a service with its node, and the checks of both.
type ServiceEntry struct {
	Node    *Node
	Service *Service
	Checks  []*Check
}

// Registration is the body of /v1/catalog/register.
type Registration struct {
	ID              string
	Node            string
	Address         string
	Datacenter      string            `json:",omitempty"`
	TaggedAddresses map[string]string `json:",omitempty"`
	NodeMeta        map[string]string `json:",omitempty"`
	Locality        *Locality         `json:",omitempty"`
	Service         *Service          `json:",omitempty"`
	Check           *Check            `json:",omitempty"`
	Checks          []*Check          `json:",omitempty"`
	SkipNodeUpdate  bool              `json:",omitempty"`
	Partition       string            `json:",omitempty"`
}

// Deregistration is the body of /v1/catalog/deregister.
type Deregistration struct {
	Node       string
	Address    string `json:",omitempty"`
	Datacenter string `json:",omitempty"`
	ServiceID  string `json:",omitempty"`
	CheckID    string `json:",omitempty"`
	Namespace  string `json:",omitempty"`
	Partition  string `json:",omitempty"`
}

// RoutingCheckType is the type of the checks that show a drain or a residency rule. Nobody has registered them.
const RoutingCheckType = "routing"
