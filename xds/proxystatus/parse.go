package proxystatus

import (
	"encoding/json"
	"errors"
	"maps"
	"path"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"

	"supercluster/internal/base/fault"
)

const maxProbes = 256

// Probes are the probes of an application, by name.
type Probes map[string]probe

// probe has the JSON form of a Kubernetes probe, with numeric ports and without a host.
type probe struct {
	HTTPGet   *httpProbe `json:"httpGet"`
	TCPSocket *struct {
		Port uint16 `json:"port"`
	} `json:"tcpSocket"`
	GRPC           *grpcProbe `json:"grpc"`
	TimeoutSeconds uint32     `json:"timeoutSeconds"`
}

type httpProbe struct {
	Port    uint16                         `json:"port"`
	Path    string                         `json:"path"`
	Scheme  string                         `json:"scheme"`
	Headers []struct{ Name, Value string } `json:"httpHeaders"`
}

type grpcProbe struct {
	Port    uint16 `json:"port"`
	Service string `json:"service"`
}

// ParseProbes parses a JSON object of probes. None may use one of the reserved ports, which are the proxy's own.
func ParseProbes(field, text string, reserved ...uint16) (Probes, error) {
	const example = `for example: {"app/readiness": {"httpGet": {"port": 8080, "path": "/healthz"}, "timeoutSeconds": 1}}`
	var all Probes
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.DisallowUnknownFields()
	switch err := decoder.Decode(&all); {
	case !json.Valid([]byte(text)):
		return nil, fault.Field(field, "is not valid JSON").WithHint(example)
	case err != nil:
		return nil, fault.Field(field, "%v", err).WithHint(example)
	case len(all) > maxProbes:
		return nil, fault.Field(field, "has %d probes; the limit is %d", len(all), maxProbes)
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if !validName(name) {
			return nil, fault.Field(field, "the name %q must be a relative path of letters, digits and ._-", name)
		}
		if err := all[name].validate(reserved); err != nil {
			return nil, fault.Field(field, "probe %q %v", name, err)
		}
	}
	return all, nil
}

func validName(name string) bool {
	const allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-/"
	return name != "" && strings.Trim(name, allowed) == "" && path.Clean("/"+name) == "/"+name
}

// ports returns the port of each handler. A valid probe has one.
func (p probe) ports() (all []uint16) {
	if p.HTTPGet != nil {
		all = append(all, p.HTTPGet.Port)
	}
	if p.TCPSocket != nil {
		all = append(all, p.TCPSocket.Port)
	}
	if p.GRPC != nil {
		all = append(all, p.GRPC.Port)
	}
	return all
}

func (p probe) validate(reserved []uint16) error {
	switch ports := p.ports(); {
	case len(ports) != 1:
		return errors.New("must have exactly one of httpGet, tcpSocket and grpc")
	case ports[0] == 0:
		return errors.New("must have a port")
	case slices.Contains(reserved, ports[0]):
		return errors.New("must not use a port of the proxy")
	case p.HTTPGet == nil:
		return nil
	case !slices.Contains([]string{"", "HTTP", "HTTPS"}, p.HTTPGet.Scheme):
		return errors.New("must have the scheme HTTP or HTTPS")
	}
	for _, h := range p.HTTPGet.Headers {
		if !httpguts.ValidHeaderFieldName(h.Name) || !httpguts.ValidHeaderFieldValue(h.Value) {
			return errors.New("has an invalid header")
		}
	}
	return nil
}
