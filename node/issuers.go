package node

import (
	"supercluster/api/sso"
	"supercluster/registry/rbac"
)

// makeIssuers creates the verifier for the JWTs of logins and API calls.
func (p *process) makeIssuers() (err error) {
	p.issuers, err = sso.NewVerifier(sso.Config{
		Policy: func() *rbac.Policy { return p.live.View().Policy() },
		Log:    p.telemetry.Log().With("part", "sso"), Meter: p.telemetry.Meter("sso"),
	})
	return err
}
