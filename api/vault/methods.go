package vault

import (
	"context"
	"log/slog"

	"supercluster/api/core"
	"supercluster/api/internal/logins"
	"supercluster/api/rpc"
	"supercluster/api/vault/vaultengines"
	"supercluster/registry/access"
)

// Method is a group of requests that call no native method. Each needs a capability on its path, which
// the audit log names.
type Method struct {
	Row rpc.Method
	// Reveals is set if the response has a secret, so that the call must be in the audit log before.
	Reveals bool
}

func newMethod(name string, class core.Class, reveals bool) *Method {
	return &Method{rpc.Row(name, access.VerbUse, access.KindVaultPath, class, MaxBody, slog.LevelDebug).OrAnyRole(), reveals}
}

var (
	methodRead    = newMethod("Read", core.ClassRead, false)
	methodWrite   = newMethod("Write", core.ClassWrite, false)
	methodEncrypt = newMethod("Encrypt", core.ClassRead, false)
	methodReveal  = newMethod("Reveal", core.ClassRead, true)
	methodIssue   = newMethod("Issue", core.ClassWrite, true)
)

// Methods lists the methods that Gate.Serve accepts.
var Methods = []*Method{methodRead, methodWrite, methodEncrypt, methodReveal, methodIssue, methodLogin, methodReadSelf, methodWriteSelf, methodUseToken}

// guard returns an operation that runs op as a call of m, if the caller has the capability of the request
// on its path. op finds the latest mounts in req.space.
func (m *Method) guard(op operation) operation {
	return func(h *Handler, req *request) (resp response, err error) {
		err = h.Gate.Serve(req.http, m, req.need(req.capability, req.policyPath()), func(ctx context.Context) (err error) {
			if req.ctx = ctx; req.space == nil {
				if req.space, err = h.open(ctx, req, (*vaultengines.Engines).Latest); err != nil {
					return err
				}
			}
			if m.Row.Class == core.ClassWrite {
				req.space.Author = h.Author(ctx)
				if !req.space.IsIn(h.Engines) {
					req.space.Author.Propose = nil // it writes to the region's store
					req.space.Author.Origin = h.Logins.Origin(h.Logins.Realm(logins.Vault, req.in()))
				}
			}
			resp, err = op(h, req)
			return err
		})
		return resp, err
	}
}

// sudo is for an operation within guard that also needs the capability sudo.
func sudo(op operation) operation {
	return func(h *Handler, req *request) (response, error) {
		if err := core.CallFrom(req.ctx).Decide(req.need(capSudo, req.policyPath())); err != nil {
			return response{}, err
		}
		return op(h, req)
	}
}

// upsert returns a write that needs the capability create instead of update if its object does not exist.
func upsert(exists func(*request) (bool, error), op operation) operation {
	guarded := methodWrite.guard(op)
	return func(h *Handler, req *request) (response, error) {
		if found, err := exists(req); err != nil {
			return response{}, err
		} else if !found {
			req.capability = capCreate
		}
		return guarded(h, req)
	}
}
