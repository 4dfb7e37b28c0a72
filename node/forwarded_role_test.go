//go:build integration

package node

import (
	"testing"

	"supercluster/federation"
	"supercluster/node/config"
	"supercluster/registry/access"
	"supercluster/secrets/tlsfiles"
)

// A server without certificates takes everybody on its own machine for an operator. Peers that reach it from other machines only read,
// until they are listed.
func TestForwardedRole(t *testing.T) {
	const (
		loopback = "127.0.0.1:8302"
		open     = "0.0.0.0:8302"
		public   = "10.0.0.1:8302"
	)
	for _, tt := range []struct {
		name      string
		dev, tls  bool
		listen    string
		operators []string
		claimed   access.Role
		want      access.Role
	}{
		{"dev", true, false, loopback, nil, access.RoleDev, access.RoleDev},
		{"loopback", false, false, loopback, nil, access.RoleOperator, access.RoleOperator},
		{"from everywhere", false, false, open, nil, access.RoleOperator, access.RoleReader},
		{"from other machines", false, false, public, nil, access.RoleOperator, access.RoleReader},
		{"no more than its region gives", false, false, public, nil, access.RoleProxy, access.RoleProxy},
		{"listed", false, false, public, []string{"*@dc2"}, access.RoleOperator, access.RoleOperator},
		{"listed, a reader there", false, false, public, []string{"*@dc2"}, access.RoleReader, access.RoleReader},
		{"another one is listed", false, false, public, []string{"*@dc3"}, access.RoleOperator, access.RoleReader},
		{"with certificates", false, true, public, nil, access.RoleOperator, access.RoleAnonymous},
	} {
		c := config.Default()
		c.Listen.Federation, c.Operators = tt.listen, tt.operators
		p := env{process: &process{start: start{config: c, dev: tt.dev}}}
		if tt.tls {
			p.tlsFiles = &tlsfiles.Identity{}
		}
		if got := p.forwardedRole()(&federation.ForwardedCall{Origin: [16]byte{2}, OriginName: "dc2", RuleName: "dc2", Principal: "loopback"}, tt.claimed); got != tt.want {
			t.Errorf("%s: %s, want %s", tt.name, got, tt.want)
		}
	}
}
