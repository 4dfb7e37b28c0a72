package vault

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/vault/vaultengines"
	"supercluster/registry/access"
)

// secretPaths has the endpoints MOUNT/KEY/NAME of KV version 2.
var secretPaths = map[string]*endpoint{
	"data": {
		read: (*Handler).readData, write: (*Handler).writeData, patch: (*Handler).patchData, remove: (*Handler).deleteCurrent,
		query: []string{"version"},
	},
	"metadata": {
		read: (*Handler).readMetadata, write: (*Handler).writeMetadata, patch: (*Handler).patchMetadata, remove: (*Handler).deleteSecret,
		list: (*Handler).listFolder,
	},
	"delete":   {write: (*Handler).deleteVersions},
	"undelete": {write: (*Handler).undeleteVersions},
	"destroy":  {write: (*Handler).destroyVersions},
	"subkeys":  {read: (*Handler).readSubkeys, query: []string{"version", "depth"}},
}

var (
	mountConfig = &endpoint{read: (*Handler).readConfig, write: (*Handler).writeConfig}
	unversioned = every(wrongPath)

	versionOne             = &endpoint{read: (*Handler).readFields, write: (*Handler).writeFields, remove: (*Handler).deleteSecret, list: (*Handler).listFolder}
	versionOneCapabilities = []capability{
		{capCreate, access.VerbCreate}, {capDelete, access.VerbDelete}, {capList, access.VerbList}, {capRead, access.VerbReveal}, {capUpdate, access.VerbPut},
	}
)

// wrongPath responds to a client that uses the paths of KV version 1. Clients show the warning.
func wrongPath(_ *Handler, req *request) (response, error) {
	req.warn("Invalid path for a versioned K/V secrets engine. Use %[1]sdata/NAME and %[1]smetadata/NAME, or the `vault kv` commands.", req.mount.Path)
	return response{status: http.StatusNotFound}, nil
}

// serveKV serves the part of a path that follows a KV mount.
func (h *Handler) serveKV(req *request, rest string) (response, error) {
	e, capabilities, name := versionOne, versionOneCapabilities, rest
	if req.mount.Version == 2 {
		var key string
		key, name, _ = strings.Cut(rest, "/")
		if e, capabilities = secretPaths[key], capabilitiesByEndpoint[key]; key == "config" && name == "" {
			e = mountConfig
		} else if e == nil {
			e = unversioned
		}
	}
	op := e.operation(req.capability)
	if op == nil {
		return unsupportedOperation, nil
	}
	if req.capability == capRead && e != mountConfig && e != unversioned {
		op = explainHidden(op)
	}
	req.checkQuery(e)
	req.key = name
	if req.capability == capList {
		req.key = vaultengines.AsFolder(name)
	}
	if req.mount.Path == mount && e != unversioned {
		return h.serveBuiltIn(req, op, capabilities)
	}
	return h.serveKey(req, op, capabilities)
}

// serveBuiltIn is serveKey for secret/, whose request has the mounts and secrets that this node knows.
func (h *Handler) serveBuiltIn(req *request, op operation, capabilities []capability) (response, error) {
	req.name = req.space.SecretName(req.mount, req.key)
	// A native read waits for the leader itself, so it is repeated in the rare case that this changes the name.
	if req.capability == capRead && req.key != "" && req.may(access.VerbReveal) {
		warnings := req.warnings
		resp, err := op(h, req)
		if failure := req.space.Reload(req.ctx); failure != nil || req.space.SecretName(req.mount, req.key) == req.name {
			return resp, cmp.Or(err, failure)
		}
		req.warnings = warnings
	}
	if err := req.space.CatchUp(req.ctx); err != nil {
		return response{}, err
	}
	if req.mount = mountAt(req.space, mount); req.mount.Off() {
		return h.refuse(req, noMount(req.path))
	}
	return h.serveKey(req, op, capabilities)
}

// serveKey runs an operation on the secret or the folder that the key of a request stands for.
func (h *Handler) serveKey(req *request, op operation, capabilities []capability) (response, error) {
	req.name = req.mount.Folder + req.key
	if req.capability != capList {
		req.name = req.space.SecretName(req.mount, req.key)
	}
	if req.aimAtStaticRole() {
		return op(h, req)
	}
	if err := h.delegate(req, capabilities); err != nil {
		return response{}, err
	}
	req.ctx = req.mount.Through(req.ctx)
	return op(h, req)
}

// aimAtStaticRole makes DELETE secret/metadata/MOUNT/static-creds/NAME destroy the secret of a static role, unless secret/ has its
// own at that path. This takes the native permission for that secret, so the request must not be delegated.
func (req *request) aimAtStaticRole() bool {
	if req.capability != capDelete || !strings.HasPrefix(req.path, mount+"metadata/") || req.mount.Path != mount {
		return false
	}
	own := req.name
	name, ok := req.space.StaticSecretAt(req.key)
	req.name = name
	if ok && !req.space.HasSecret(own) && req.may(access.VerbDelete) {
		return true
	}
	req.name = own
	return false
}

// delegate lets the native calls of a request use its secret, if the caller lacks that permission but has
// the capability on the path. Otherwise, those calls decide.
func (h *Handler) delegate(req *request, capabilities []capability) error {
	var creates, needed bool
	for _, c := range capabilities {
		creates = creates || c.name == capCreate && req.capability == capUpdate
		needed = needed || c.name == req.capability && !req.may(c.verb)
	}
	if req.capability == capList {
		needed = needed || slices.ContainsFunc(req.mount.Folders(), func(folder string) bool { return !req.mayList(folder + req.key) })
	}
	if !needed {
		return nil
	}
	path := req.policyPath()
	allowed, mayCreate := req.can(req.capability, path), creates && req.can(capCreate, path)
	if !allowed && !mayCreate {
		return nil
	}
	rule := &pb.RoleRule{Verbs: []string{"reveal", "list", "put", "delete"}, Kinds: []string{access.KindSecret.Name()}, Names: []string{req.name}}
	if req.capability == capList {
		rule.Names = nil
		for _, folder := range req.mount.Folders() {
			rule.Names = append(rule.Names, folder+req.key+access.Wildcard)
		}
	}
	if creates && !req.space.HasSecret(req.name) {
		if !mayCreate {
			return nil
		}
		if !allowed && (req.mount.Version == 1 || strings.HasPrefix(path, req.mount.Path+"data/")) {
			rule.Verbs = []string{"create"} // so that only one of two concurrent writes succeeds
		}
	} else if !allowed {
		return nil
	}
	in := req.in()
	req.caller.Limit = nil // can has applied the limit
	req.caller.Rights = access.NewRights([]access.Source{{Tenant: in.Tenant, Namespaces: []string{in.Namespace}, Rules: access.CompileRules([]*pb.RoleRule{rule}, "")}})
	return h.Gate.Delegate(req.http, &req.caller)
}

// explainHidden replaces the status 404 of a read with an error if the secret is a copy that another one hides.
func explainHidden(read operation) operation {
	return func(h *Handler, req *request) (response, error) {
		resp, err := read(h, req)
		if err == nil && resp.status == http.StatusNotFound && !req.space.HasSecret(req.name) {
			err = req.space.CheckHidden(req.mount, req.key)
		}
		return resp, err
	}
}
