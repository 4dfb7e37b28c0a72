package etcd

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"net"
	"net/url"
	"strconv"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/textfile"
	"supercluster/registry/discovery"
)

// maxValue is twice the size of the tags that an instance can have.
const maxValue = 128 << 10

// The errors never quote a value, since a wrong prefix can select keys that hold secrets.
var (
	errTooLarge = errors.New("the value is larger than 128 KiB")
	errFormat   = errors.New("the value must be HOST:PORT, a URL, or a JSON object with address and port")
	errPort     = errors.New("the port must be a number from 1 to 65535")
	errHealth   = errors.New("health must be passing, warning or critical")
)

var (
	defaultPorts = map[string]string{"http": "80", "https": "443", "ws": "80", "wss": "443"}
	healths      = map[string]pb.Health{
		"": pb.Health_HEALTH_PASSING, "passing": pb.Health_HEALTH_PASSING, "warning": pb.Health_HEALTH_WARNING, "critical": pb.Health_HEALTH_CRITICAL,
	}
)

// registration is a value in JSON. Op, Addr and Metadata are the fields of etcd's endpoint manager for gRPC.
type registration struct {
	Op                  int
	Addr, Address, Host string
	Port                json.Number
	Ports               map[string]uint32
	Zone, Health        string
	Weight              uint32
	Tags                []string
	Metadata            json.RawMessage
	Draining            bool
}

// parseValue returns the endpoint of a value, without its names. It returns nil for a value that records a deletion.
func parseValue(value []byte) (*discovery.Endpoint, error) {
	if len(value) > maxValue {
		return nil, errTooLarge
	}
	var r registration
	switch value = bytes.TrimSpace(textfile.Decode(value)); {
	case bytes.HasPrefix(value, []byte("{")):
		if err := json.Unmarshal(value, &r); err != nil {
			if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
				field, _, _ := strings.Cut(wrong.Field, ".")
				return nil, errors.New("the field " + strings.ToLower(field) + " has the wrong type")
			}
			return nil, errFormat
		}
	case json.Unmarshal(value, &r.Address) != nil:
		r.Address = string(value)
	}
	if r.Op != 0 {
		return nil, nil
	}
	host, port, err := splitAddress(cmp.Or(r.Address, r.Addr, r.Host), r.Port.String())
	if err != nil {
		return nil, err
	}
	health, ok := healths[strings.ToLower(r.Health)]
	if !ok {
		return nil, errHealth
	}
	return &discovery.Endpoint{
		Address: host, Port: port, Ports: r.Ports, Zone: r.Zone, Weight: r.Weight, Tags: r.Tags, Metadata: metadataOf(r.Metadata),
		Health: health, Draining: r.Draining,
	}, nil
}

// splitAddress parses a host, HOST:PORT or a URL. An explicit port overrides the one in the address.
func splitAddress(address, explicitPort string) (host string, port uint32, err error) {
	var portText string
	if strings.Contains(address, "://") {
		u, err := url.Parse(address)
		if err != nil {
			return "", 0, errFormat
		}
		host, portText = u.Hostname(), cmp.Or(u.Port(), defaultPorts[u.Scheme])
	} else if host, portText, err = net.SplitHostPort(address); err != nil {
		host = strings.Trim(address, "[]")
	}
	if portText = cmp.Or(explicitPort, portText); host == "" || portText == "" {
		return "", 0, errFormat
	}
	number, err := strconv.ParseUint(portText, 10, 16)
	if err != nil || number == 0 {
		return "", 0, errPort
	}
	return host, uint32(number), nil
}

// metadataOf returns the members of an object. Any other value, which gRPC allows, gets the key `metadata`.
func metadataOf(raw json.RawMessage) map[string]string {
	var members map[string]json.RawMessage
	if len(raw) > 0 && json.Unmarshal(raw, &members) != nil {
		members = map[string]json.RawMessage{"metadata": raw}
	}
	if len(members) == 0 {
		return nil
	}
	out := make(map[string]string, len(members))
	for key, value := range members {
		var text string
		if json.Unmarshal(value, &text) != nil {
			var compact bytes.Buffer
			_ = json.Compact(&compact, value) // it was parsed before
			text = compact.String()
		}
		out[key] = text
	}
	return out
}
