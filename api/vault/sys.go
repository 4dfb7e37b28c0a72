package vault

import (
	"net/http"
	"strconv"
	"strings"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/registry/access"
)

const (
	// version is the release of Vault whose KV API this package follows. Clients enable features by it.
	version = "1.15.0+supercluster"
	// smallBody limits the body of a request that any authenticated caller may send.
	smallBody = 256 << 10
	// maxPaths limits the paths of a request for capabilities.
	maxPaths = 256
)

// health reports every node as active, because every node serves reads and writes.
func (h *Handler) health(req *request) (response, error) {
	sealed, code, override := h.Sealed(req.ctx), http.StatusOK, "activecode"
	var groupSealed, unavailable bool
	if h.InGroup != nil {
		groupSealed, unavailable = h.InGroup(req.in())
	}
	switch sealed = sealed || groupSealed; {
	case sealed:
		code, override = http.StatusServiceUnavailable, "sealedcode"
	case unavailable || !h.Ready():
		code, override = http.StatusServiceUnavailable, "haunhealthycode"
	}
	if text := req.query.Get(override); text != "" {
		var err error
		if code, err = strconv.Atoi(text); err != nil || code < 200 || code > 999 {
			return response{}, fault.Field(override, "must be an HTTP status code")
		}
	}
	return response{status: code, body: object{
		"initialized": true, "sealed": sealed, "standby": false, "performance_standby": false,
		"replication_performance_mode": "disabled", "replication_dr_mode": "disabled",
		"server_time_utc": time.Now().Unix(), "version": version, "cluster_name": h.Region, "cluster_id": h.Region,
	}}, nil
}

func (h *Handler) sealStatus(req *request) (response, error) {
	return response{body: object{
		"type": "supercluster", "initialized": true, "sealed": h.Sealed(req.ctx), "t": 1, "n": 1, "progress": 0, "nonce": "", "version": version,
		"migration": false, "cluster_name": h.Region, "cluster_id": h.Region, "recovery_seal": false, "storage_type": "supercluster",
	}}, nil
}

func (h *Handler) initStatus(*request) (response, error) {
	return response{body: object{"initialized": true}}, nil
}

// leader reports that there is no active node for clients to look for.
func (h *Handler) leader(*request) (response, error) {
	return response{body: object{
		"ha_enabled": false, "is_self": false, "leader_address": "", "leader_cluster_address": "", "performance_standby": false,
	}}, nil
}

// capability is one of Vault's capabilities, with the verb that grants it.
type capability struct {
	name string
	verb access.Verb
}

var capabilitiesByEndpoint = map[string][]capability{
	"data": {
		{"create", access.VerbCreate}, {"delete", access.VerbDelete}, {"patch", access.VerbPut}, {"read", access.VerbReveal}, {"update", access.VerbPut},
	},
	"metadata": {
		{"create", access.VerbPut},
		{"delete", access.VerbDelete},
		{"list", access.VerbList},
		{"patch", access.VerbPut},
		{"read", access.VerbGet},
		{"update", access.VerbPut},
	},
	"delete":   {{"update", access.VerbDelete}},
	"destroy":  {{"update", access.VerbDelete}},
	"undelete": {{"update", access.VerbPut}},
	"subkeys":  {{"read", access.VerbReveal}},
}

// capabilitiesOn returns the caller's capabilities on a path. It changes its copy of the request.
func capabilitiesOn(req request, path string) (names []string) {
	if rest, ok := onMount(strings.TrimPrefix(path, "/")); ok {
		key, name, _ := strings.Cut(rest, "/")
		for _, c := range capabilitiesByEndpoint[key] {
			if req.name = name; c.verb == access.VerbList && !req.isFolder() {
				req.name += "/"
			} else if req.space != nil {
				req.name = req.space.SecretName(mountAt(req.space, mount), name)
			}
			if req.may(c.verb) {
				names = append(names, c.name)
			}
		}
	}
	if len(names) == 0 {
		return []string{"deny"}
	}
	return names
}
