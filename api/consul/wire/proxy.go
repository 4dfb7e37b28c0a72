package wire

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
)

type expose struct {
	Checks bool         `json:",omitempty"`
	Paths  []exposePath `json:",omitempty"`
}

type exposePath struct {
	ListenerPort, LocalPathPort int    `json:",omitempty"`
	Path, Protocol              string `json:",omitempty"`
	ParsedFromCheck             bool   `json:",omitempty"`
}

type transparentProxy struct {
	OutboundListenerPort int  `json:",omitempty"`
	DialedDirectly       bool `json:",omitempty"`
}

type envoyExtension struct {
	Name, ConsulVersion, EnvoyVersion string
	Required                          bool
	Arguments                         map[string]any
}

type accessLogs struct {
	Enabled, DisableListenerLogs       bool   `json:",omitempty"`
	Type, Path, JSONFormat, TextFormat string `json:",omitempty"`
}

// ProxyPart is a field of a Proxy that is kept as JSON.
type ProxyPart struct {
	Name string
	JSON *[]byte
	// Type is what Consul's clients decode the field into.
	Type reflect.Type
}

// Parts returns the fields that are kept as JSON.
func (p *Proxy) Parts() [4]ProxyPart {
	return [...]ProxyPart{
		{"Expose", (*[]byte)(&p.Expose), reflect.TypeFor[expose]()},
		{"TransparentProxy", (*[]byte)(&p.TransparentProxy), reflect.TypeFor[transparentProxy]()},
		{"EnvoyExtensions", (*[]byte)(&p.EnvoyExtensions), reflect.TypeFor[[]envoyExtension]()},
		{"AccessLogs", (*[]byte)(&p.AccessLogs), reflect.TypeFor[accessLogs]()},
	}
}

// Normalize makes the Parts readable for Consul's clients. It renames fields in snake case, and
// removes and reports each part that has a value of the wrong type.
func (p *Proxy) Normalize() (problems error) {
	p.Expose = withPathList(p.Expose)
	for _, part := range p.Parts() {
		if len(*part.JSON) == 0 {
			continue
		}
		if bytes.IndexByte(*part.JSON, '_') >= 0 {
			*part.JSON = withoutSnakeCase(*part.JSON, part.Type)
		}
		if err := json.Unmarshal(*part.JSON, reflect.New(part.Type).Interface()); err != nil {
			*part.JSON, problems = nil, errors.Join(problems, fmt.Errorf("invalid Proxy.%s: %w", part.Name, err))
		}
	}
	return problems
}

// withPathList turns a single path into a list. Stored instances can have one as an object.
func withPathList(o Object) Object {
	if !bytes.Contains(o, []byte(`"Paths":{`)) {
		return o
	}
	var fields map[string]json.RawMessage
	if json.Unmarshal(o, &fields) != nil || !bytes.HasPrefix(fields["Paths"], []byte("{")) {
		return o
	}
	fields["Paths"] = slices.Concat([]byte("["), fields["Paths"], []byte("]"))
	listed, _ := json.Marshal(fields) // the values are valid JSON
	return listed
}
