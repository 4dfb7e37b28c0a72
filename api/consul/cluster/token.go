package cluster

import (
	"context"
	"slices"
	"time"

	"supercluster/api/consul/endpoint"
)

type token struct {
	AccessorID     string
	Description    string
	Roles          []roleLink `json:",omitempty"`
	Local          bool
	ExpirationTime *time.Time `json:",omitempty"`
}

type roleLink struct{ Name string }

// tokenSelf describes the caller. Clients use it to test their token. Unlike Consul, it does not send
// the secret back.
func (c *cluster) tokenSelf(_ context.Context, r *endpoint.Request) (endpoint.Response, error) {
	p := &r.Caller.Principal
	self := token{AccessorID: p.Credential.Accessor, Description: p.Name, Local: true}
	if p.Credential.Expires != 0 {
		self.ExpirationTime = new(time.Unix(0, p.Credential.Expires).UTC())
	}
	for _, source := range p.Rights.Sources() {
		if role := (roleLink{source.Role}); !slices.Contains(self.Roles, role) {
			self.Roles = append(self.Roles, role)
		}
	}
	return endpoint.Response{Value: self, Index: max(1, c.Region.Freshness().Positions.System)}, nil
}
