package vault

import (
	"net/http"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/compat/vaultengines"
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
	req.checkQuery(e)
	if req.name = req.mount.Folder + name; req.capability == capList && !req.isFolder() {
		req.name += "/"
	}
	if err := h.delegate(req, capabilities); err != nil {
		return response{}, err
	}
	switch owner := req.foreign(req.name); {
	case owner == nil:
		return op(h, req)
	case req.capability == capRead || req.capability == capList:
		return notFound, nil
	default:
		return response{}, fault.New(fault.Invalid, "this name belongs to the mount %s", owner.Path)
	}
}

// foreign returns the other mount that has a secret or a folder, if that puts it out of reach. A policy for
// secret/* must not reach the other mounts, although their folders are within that of secret/.
func (req *request) foreign(name string) *vaultengines.Mount {
	if !req.delegated {
		return nil
	}
	if owner := req.space.Owner(req.mount, name); owner != req.mount {
		return owner
	}
	return nil
}

// delegate lets the native calls of a request use its secret, if the caller lacks that permission but has
// the capability on the path. Otherwise, those calls decide.
func (h *Handler) delegate(req *request, capabilities []capability) error {
	var creates, needed bool
	for _, c := range capabilities {
		creates = creates || c.name == capCreate && req.capability == capUpdate
		needed = needed || c.name == req.capability && !req.may(c.verb)
	}
	if !needed || h.kvOnly() {
		return nil
	}
	path := req.policyPath()
	allowed, mayCreate := req.can(req.capability, path), creates && req.can(capCreate, path)
	if !allowed && !mayCreate {
		return nil
	}
	if req.mount.Path == mount { // foreign needs the latest mounts
		if err := req.space.CatchUp(req.ctx); err != nil {
			return err
		}
	}
	rule := &pb.RoleRule{Verbs: []string{"reveal", "list", "put", "delete"}, Kinds: []string{access.KindSecret.Name()}, Names: []string{req.name}}
	if req.capability == capList {
		rule.Names[0] += access.Wildcard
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
	req.delegated, req.caller.Limit = true, nil // can has applied the limit
	req.caller.Rights = access.NewRights([]access.Source{{Tenant: in.Tenant, Namespaces: []string{in.Namespace}, Rules: access.CompileRules([]*pb.RoleRule{rule}, "")}})
	return h.Calls.Delegate(req.http, &req.caller)
}
