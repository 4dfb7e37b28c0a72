package register

import (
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
