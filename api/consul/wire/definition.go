package wire

// ServiceDefinition is the body of /v1/agent/service/register, and a service in a definition file.
type ServiceDefinition struct {
	Kind              string                    `json:",omitempty"`
	ID                string                    `json:",omitempty"`
	Name              string                    `json:",omitempty"`
	Tags              []string                  `json:",omitempty"`
	Address           string                    `json:",omitempty"`
	TaggedAddresses   map[string]ServiceAddress `json:",omitempty"`
	Meta              map[string]string         `json:",omitempty"`
	Port              int                       `json:",omitempty"`
	Ports             []ServicePort             `json:",omitempty"`
	SocketPath        string                    `json:",omitempty"`
	Check             *CheckDefinition          `json:",omitempty"`
	Checks            []*CheckDefinition        `json:",omitempty"`
	Weights           *Weights                  `json:",omitempty"`
	Token             string                    `json:",omitempty"`
	EnableTagOverride bool                      `json:",omitempty"`
	Proxy             *Proxy                    `json:",omitempty"`
	Connect           *Connect                  `json:",omitempty"`
	Locality          *Locality                 `json:",omitempty"`
	Namespace         string                    `json:",omitempty"`
	Partition         string                    `json:",omitempty"`
}

// CheckDefinition is the body of /v1/agent/check/register, a check of a ServiceDefinition, and a check
// in a definition file.
type CheckDefinition struct {
	ID                     string `json:",omitempty"`
	CheckID                string `json:",omitempty"`
	Name                   string `json:",omitempty"`
	Notes                  string `json:",omitempty"`
	ServiceID              string `json:",omitempty"`
	Token                  string `json:",omitempty"`
	Status                 string `json:",omitempty"`
	SuccessBeforePassing   int    `json:",omitempty"`
	FailuresBeforeWarning  int    `json:",omitempty"`
	FailuresBeforeCritical int    `json:",omitempty"`
	Namespace              string `json:",omitempty"`
	Partition              string `json:",omitempty"`
	CheckProbe
}

// CheckProbe is how a check gets its status.
type CheckProbe struct {
	HTTP                           string              `json:",omitempty"`
	Header                         map[string][]string `json:",omitempty"`
	Method                         string              `json:",omitempty"`
	Body                           string              `json:",omitempty"`
	DisableRedirects               bool                `json:",omitempty"`
	TLSServerName                  string              `json:",omitempty"`
	TLSSkipVerify                  bool                `json:",omitempty"`
	TCP                            string              `json:",omitempty"`
	TCPUseTLS                      bool                `json:",omitempty"`
	UDP                            string              `json:",omitempty"`
	GRPC                           string              `json:",omitempty"`
	GRPCUseTLS                     bool                `json:",omitempty"`
	H2PING                         string              `json:",omitempty"`
	H2PingUseTLS                   *bool               `json:",omitempty"`
	AliasNode                      string              `json:",omitempty"`
	AliasService                   string              `json:",omitempty"`
	Args                           []string            `json:",omitempty"`
	ScriptArgs                     []string            `json:",omitempty"`
	DockerContainerID              string              `json:",omitempty"`
	Shell                          string              `json:",omitempty"`
	OSService                      string              `json:",omitempty"`
	OutputMaxSize                  int                 `json:",omitempty"`
	Interval                       Duration            `json:",omitempty"`
	Timeout                        Duration            `json:",omitempty"`
	TTL                            Duration            `json:",omitempty"`
	DeregisterCriticalServiceAfter Duration            `json:",omitempty"`
	SessionName                    string              `json:",omitempty"`
}
