package vault

import "supercluster/internal/base/fault"

// kvOnly reports whether h lacks a field that logins, policies and further mounts require.
func (h *Handler) kvOnly() bool { return h.Calls == nil || h.Author == nil || h.Logins == nil }

func errKVOnly() error {
	return fault.New(fault.Unsupported, "this operation is not supported by this server's Vault API").
		WithHint("use KV version 2 at %s, with a token from `supercluster token create`", mount)
}

// kvOnlyAuth replaces authEndpoint in a Handler that is kvOnly.
var kvOnlyAuth = map[string]*endpoint{
	"auth/token/lookup-self": {read: (*Handler).lookupSelf, write: (*Handler).lookupSelf},
	"auth/token/renew-self":  {write: (*Handler).renewSelf},
	"auth/token/revoke-self": {write: func(h *Handler, req *request) (response, error) { return h.onNativeToken(req, "revoke") }},
	"sys/capabilities-self": {write: func(h *Handler, req *request) (response, error) {
		return (&authCall{request: req, h: h}).capabilitiesAction("capabilities-self").by[capUpdate]()
	}},
}
