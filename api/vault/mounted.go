package vault

import (
	"strings"

	"supercluster/api/vault/vaultengines"
	"supercluster/internal/base/fault"
	"supercluster/registry/access"
)

// mounted is the endpoint of every path outside sys/ and auth/. The mounts of the caller's namespace
// decide what it means.
var mounted = every((*Handler).serveMounted)

// every returns an endpoint that has one operation for all methods.
func every(op operation) *endpoint {
	return &endpoint{read: op, write: op, patch: op, remove: op, list: op}
}

func (h *Handler) serveMounted(req *request) (_ response, err error) {
	if req.space, err = h.openMounts(req, req.path); err != nil {
		return response{}, err
	}
	var rest string
	switch req.mount, rest = req.space.Find(req.path); {
	case req.mount == nil || req.mount.Disabling:
		return h.refuse(req, noMount(req.path))
	case req.mount.Type == vaultengines.KV:
		return h.serveKV(req, rest)
	case req.mount.Type == vaultengines.Transit:
		return h.serveEngine(req, transitPaths, rest)
	default:
		return h.serveEngine(req, databasePaths, rest)
	}
}

// noMount has the status 400, because clients report a 404 as a missing secret and discard the message.
func noMount(path string) error {
	first, _, _ := strings.Cut(path, "/")
	return fault.New(fault.Unsupported, "no secrets engine is enabled at %.64q", first+"/").WithHint("see `vault secrets list` and `vault secrets enable`")
}

// refuse returns an error about the path of a request. A caller without a permission on it is denied
// instead, as in Vault.
func (h *Handler) refuse(req *request, why error) (response, error) {
	if req.usesSecrets() {
		return response{}, why
	}
	if req.capability == capUpdate && req.can(capCreate, req.policyPath()) {
		req.capability = capCreate
	}
	return methodRead.guard(func(*Handler, *request) (response, error) { return response{}, why })(h, req)
}

// usesSecrets reports whether the caller has a permission on any secret of the namespace.
func (req *request) usesSecrets() bool {
	for _, verb := range [...]access.Verb{access.VerbGet, access.VerbList, access.VerbCreate, access.VerbDelete} {
		if req.caller.Allows(req.on(verb).ForAnyName()) {
			return true
		}
	}
	return false
}

// enginePath is the paths of an engine that have a name between a prefix and a suffix, or the one path
// that is a prefix without a slash at its end.
type enginePath struct {
	prefix, suffix string
	endpoint
}

func (h *Handler) serveEngine(req *request, paths []enginePath, rest string) (response, error) {
	rest = strings.TrimSuffix(rest, "/")
	for i := range paths {
		p := &paths[i]
		name, starts := strings.CutPrefix(rest, p.prefix)
		name, ends := strings.CutSuffix(name, p.suffix)
		named := strings.HasSuffix(p.prefix, "/")
		if !starts || !ends || strings.Contains(name, "/") || !named && name != "" {
			continue
		}
		op := p.operation(req.capability)
		if op == nil {
			return unsupportedOperation, nil
		}
		if req.name = name; named {
			if err := vaultengines.CheckName(name); err != nil {
				return h.refuse(req, err)
			}
		}
		req.checkQuery(&p.endpoint)
		return op(h, req)
	}
	return h.refuse(req, fault.New(fault.Unsupported, "this path of the %s engine is not supported by SuperCluster's Vault API", req.mount.Type).
		WithHint("see docs/reference/vault-engines.md"))
}

// sysPrefixes has the endpoints of sys/ whose paths can continue with a name.
var sysPrefixes = []struct {
	prefix string
	*endpoint
}{
	{"sys/internal/ui/mounts", &endpoint{read: (*Handler).readMountOfPath}},
	{"sys/mounts", &endpoint{
		read: (*Handler).readMount, write: (*Handler).writeMount, remove: onDatabase(methodWrite.guard((*Handler).disableMount)), query: []string{keyOthers},
	}},
	{"sys/namespaces", &endpoint{read: (*Handler).readNamespace, write: manageNamespaces, patch: manageNamespaces, remove: manageNamespaces, list: manageNamespaces}},
	{"sys/leases/lookup", &endpoint{write: methodRead.guard((*Handler).lookupLease), list: methodRead.guard(sudo((*Handler).listLeases))}},
	{"sys/leases/renew", leaseRenewal},
	{"sys/renew", leaseRenewal},
	{"sys/leases/revoke", leaseRevocation},
	{"sys/revoke", leaseRevocation},
	{"sys/leases/revoke-prefix", prefixRevocation},
	{"sys/revoke-prefix", prefixRevocation},
	{"sys/leases/revoke-force", forcedRevocation},
	{"sys/revoke-force", forcedRevocation},
	{"sys/leases/tidy", leaseTidying},
}

func routeSys(path string) (*endpoint, string) {
	for _, p := range sysPrefixes {
		if rest, ok := strings.CutPrefix(path, p.prefix); ok && (rest == "" || rest[0] == '/') {
			return p.endpoint, strings.Trim(rest, "/")
		}
	}
	return nil, ""
}
