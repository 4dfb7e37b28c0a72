package register

import (
	"bytes"
	"context"
	"encoding/json"
	"maps"
	"strings"

	"supercluster/api/consul/endpoint"
	"supercluster/api/consul/wire"
)

// commonFields are those that Consul allows in the body of any catalog write.
type commonFields struct {
	// Token is not a credential here, and is discarded.
	Token    string
	PeerName string
}

func (c commonFields) validate() error {
	if c.PeerName != "" {
		return errPeerName()
	}
	return nil
}

func errPeerName() error { return rejected("cannot register requests with PeerName in them") }

// checkBody is a check in a registration.
type checkBody struct {
	wire.Check
	PeerName   string
	Definition lenientProbe
}

// lenientProbe is the only part of a registration in which Consul ignores unknown fields. Older clients send some.
type lenientProbe wire.CheckProbe

// UnmarshalJSON implements json.Unmarshaler.
func (p *lenientProbe) UnmarshalJSON(data []byte) error {
	return wire.DecodeLenient(data, (*wire.CheckProbe)(p))
}

// decodeRegistration returns a registration with all of its checks in Checks.
func decodeRegistration(r *endpoint.Request) (*wire.Registration, error) {
	var body struct {
		wire.Registration
		wire.Indexes
		commonFields
		Check  *checkBody
		Checks []*checkBody
	}
	if err := r.Decode(&body); err != nil {
		return nil, err
	}
	reg := &body.Registration
	for _, c := range append(body.Checks, body.Check) {
		if c == nil {
			continue
		}
		if c.PeerName != "" {
			return nil, errPeerName()
		}
		c.Check.Definition = wire.CheckProbe(c.Definition)
		reg.Checks = append(reg.Checks, &c.Check)
	}
	return reg, body.validate()
}

func decodeDeregistration(r *endpoint.Request) (*wire.Deregistration, error) {
	var body struct {
		wire.Deregistration
		commonFields
	}
	if err := r.Decode(&body); err != nil {
		return nil, err
	}
	return &body.Deregistration, body.validate()
}

// forward sends a catalog write to another region, without the token that its body may contain.
func forward(ctx context.Context, r *endpoint.Request) (endpoint.Response, error) {
	var fields map[string]json.RawMessage
	if err := r.Decode(&fields); err != nil {
		return endpoint.Response{}, err
	}
	maps.DeleteFunc(fields, func(name string, _ json.RawMessage) bool {
		return strings.EqualFold(strings.ReplaceAll(name, "_", ""), "Token")
	})
	var body bytes.Buffer
	encoder := json.NewEncoder(&body)
	encoder.SetEscapeHTML(false) // the body must not outgrow its limit
	if err := encoder.Encode(fields); err != nil {
		return endpoint.Response{}, err
	}
	r.Body = bytes.TrimSpace(body.Bytes())
	return r.Forward(ctx)
}
