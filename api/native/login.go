package native

import (
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/sso"
	"supercluster/registry/rbac"
)

// newLoginService returns LoginService, whose handlers are in package sso.
func newLoginService(cfg Config) (_ pb.LoginServiceServer, err error) {
	verifier := cfg.Issuers
	if verifier == nil {
		if verifier, err = sso.NewVerifier(sso.Config{Policy: func() *rbac.Policy { return cfg.Views.View().Policy() }}); err != nil {
			return nil, err
		}
	}
	return sso.NewService(cfg.Core, verifier), nil
}
