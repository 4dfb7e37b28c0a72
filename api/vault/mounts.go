package vault

import (
	"cmp"
	"context"
	"strconv"
	"strings"
	"time"

	"supercluster/api/core"
	"supercluster/api/internal/logins"
	"supercluster/api/vault/vaultengines"
	"supercluster/internal/base/fault"
	"supercluster/registry"
)

const (
	keyDefaultTTL  = "default_lease_ttl"
	keyMaxTTL      = "max_lease_ttl"
	keyDescription = "description"
	keyOptions     = "options"
	keyOthers      = "others"
)

// unsupportedTuning has the settings of a mount that can only have their defaults.
var unsupportedTuning = []string{
	"force_no_cache", "audit_non_hmac_request_keys", "audit_non_hmac_response_keys", "passthrough_request_headers", "allowed_response_headers",
	"allowed_managed_keys", "delegated_auth_accessors", "identity_token_key", "plugin_name", "plugin_version", "token_type", "user_lockout_config",
	"trim_request_trailing_slashes",
}

var tuningKeys = append([]string{keyDefaultTTL, keyMaxTTL, keyDescription, keyOptions, "listing_visibility"}, unsupportedTuning...)

func optionsOf(m *vaultengines.Mount) object {
	options := object{}
	if m.Type == vaultengines.KV && !m.VersionImplied {
		options["version"] = strconv.Itoa(m.Version)
	}
	if m.Type != vaultengines.Transit && m.Folder != m.Path && m.Path != mount && !m.Displaced() {
		options["folder"] = cmp.Or(m.Folder, "/")
	}
	if len(options) == 0 {
		return nil
	}
	return options
}

func describeMount(m *vaultengines.Mount) object {
	accessor := m.Type + "_" + m.ID
	if m.Type == vaultengines.KV && m.Path != mount {
		accessor = "kv_secret_" + m.ID // the importer recognizes this prefix
	}
	return object{
		"type": m.Type, keyDescription: m.Description, "accessor": accessor, keyOptions: optionsOf(m),
		"config": object{keyDefaultTTL: seconds(m.DefaultTTL), keyMaxTTL: seconds(m.MaxTTL), "force_no_cache": false},
		"local":  m.Local, "seal_wrap": false, "external_entropy_access": false,
	}
}

// seesMounts is false for a caller without a permission on any secret or path of the namespace. It then gets
// only the built-in mount, and so learns nothing of the others.
func (h *Handler) seesMounts(req *request) bool {
	return req.usesSecrets() || req.caller.Allows(req.need(capRead, "").ForAnyName())
}

// opener is Engines.Local or Engines.Latest.
type opener = func(*vaultengines.Engines, context.Context, registry.NamespaceKey) (*vaultengines.Space, error)

// open returns the mounts of a namespace from the store that has them. The result is never nil.
func (h *Handler) open(ctx context.Context, req *request, how opener) (space *vaultengines.Space, err error) {
	if h.EnginesOf == nil {
		return how(h.Engines, ctx, req.in())
	}
	space = &vaultengines.Space{}
	err = core.WhileMoving(ctx, func() error {
		all, err := h.EnginesOf(req.in())
		if err == nil {
			space, err = how(all, ctx, req.in())
		}
		return cmp.Or(err, space.CheckHold())
	})
	return space, err
}

// openVisible is open for a caller that has not been authorized.
func (h *Handler) openVisible(ctx context.Context, req *request, how opener) (*vaultengines.Space, error) {
	if !h.seesMounts(req) {
		return how(nil, ctx, req.in())
	}
	return h.open(ctx, req, how)
}

// openMounts returns the mounts of the namespace, for a request about a path.
func (h *Handler) openMounts(req *request, path string) (*vaultengines.Space, error) {
	if _, builtIn := onMount(path); builtIn { // while it is enabled, these requests need not wait for the leader
		if space, err := h.openVisible(req.ctx, req, (*vaultengines.Engines).Local); err != nil || !mountAt(space, mount).Off() {
			return space, err
		}
	}
	return h.openVisible(req.ctx, req, (*vaultengines.Engines).Latest)
}

// seesMount reports whether a list of mounts, or a request about one, shows a mount.
func (req *request) seesMount(m *vaultengines.Mount) bool {
	return !m.Off() && (m.Path == mount || req.usesSecrets() || req.can(capRead, req.policyPath()))
}

// leaderWait is how long a list of mounts waits for the leader before it shows those that this node has.
const leaderWait = time.Second

func (h *Handler) describeMounts(req *request) (object, error) {
	ctx, cancel := context.WithTimeout(req.ctx, leaderWait)
	defer cancel()
	space, err := h.openVisible(ctx, req, (*vaultengines.Engines).Latest)
	if err != nil {
		req.warn("The leader did not respond, so the list may lack recent changes.")
		space, err = h.openVisible(req.ctx, req, (*vaultengines.Engines).Local)
	}
	all := object{}
	for _, m := range space.Mounts {
		if req.seesMount(m) {
			all[m.Path] = describeMount(m)
		}
	}
	return all, err
}

func (h *Handler) listMounts(req *request) (response, error) {
	all, err := h.describeMounts(req)
	return response{inline: all}, err
}

func (h *Handler) visibleMounts(req *request) (response, error) {
	all, err := h.describeMounts(req)
	return response{data: object{"secret": all, "auth": object{}}}, err
}

// readMountOfPath tells a client which engine and version serve a path.
func (h *Handler) readMountOfPath(req *request) (response, error) {
	space, err := h.openMounts(req, req.name)
	m, _ := space.Find(req.name)
	if m == nil || m.Off() || err != nil {
		return response{}, cmp.Or(err, noMount(req.name))
	}
	data := describeMount(m)
	data["path"] = m.Path
	return response{data: data}, nil
}

// mountAt returns the mount whose path is exactly that, or nil.
func mountAt(space *vaultengines.Space, path string) *vaultengines.Mount {
	if m, rest := space.Find(path); rest == "" {
		return m
	}
	return nil
}

// errNoMountAt has the text by which Terraform recognizes a mount that has been removed.
func errNoMountAt(path string) error {
	return fault.New(fault.Invalid, "No secret engine mount at %.256s/", path)
}

func (h *Handler) readMount(req *request) (response, error) {
	space, err := h.openMounts(req, req.name)
	if err != nil {
		return response{}, err
	}
	path, tuning := strings.CutSuffix(req.name, "/tune")
	m := mountAt(space, path)
	if m == nil || !req.seesMount(m) {
		return h.refuse(req, errNoMountAt(path))
	}
	if !tuning {
		data := describeMount(m)
		data["path"] = m.Path
		return response{data: data}, nil
	}
	usual, most := m.TTLs()
	if m.Path == mount {
		usual, most = m.DefaultTTL, m.MaxTTL
	}
	return response{inline: object{
		keyDefaultTTL: seconds(usual), keyMaxTTL: seconds(most), keyDescription: m.Description, "force_no_cache": false, keyOptions: optionsOf(m),
	}}, nil
}

func (h *Handler) writeMount(req *request) (response, error) {
	switch {
	case !strings.HasSuffix(req.name, "/tune"):
		return methodWrite.guard((*Handler).enableMount)(h, req)
	case req.name != mount+"tune" || req.can(capUpdate, req.policyPath()):
		return methodWrite.guard((*Handler).tuneMount)(h, req)
	}
	// Any caller may send the request of `vault kv enable-versioning secret`, as long as it changes nothing.
	space, err := h.openMounts(req, req.name)
	if err != nil {
		return response{}, err
	}
	body, err := req.body(smallBody, tuningKeys...)
	old := mountAt(space, mount)
	next := *old
	if err := cmp.Or(err, tune(&next, body)); err != nil || next == *old {
		return response{}, err
	}
	return methodWrite.guard(func(*Handler, *request) (response, error) {
		return response{}, fault.New(fault.Conflict, "the permissions of the token have changed").WithHint("retry")
	})(h, req)
}

func (h *Handler) tuneMount(req *request) (response, error) {
	path := strings.TrimSuffix(req.name, "/tune")
	m := mountAt(req.space, path)
	if m == nil {
		return response{}, errNoMountAt(path)
	}
	body, err := req.body(smallBody, tuningKeys...)
	if err != nil {
		return response{}, err
	}
	return response{}, req.space.Tune(req.ctx, m, func(m *vaultengines.Mount) error {
		was := m.Version
		if err := tune(m, body); err != nil || was != 2 || m.Version != 1 {
			return err
		}
		// The secrets get paths that rules about data/ and metadata/ do not deny. Vault does not allow this.
		return core.CallFrom(req.ctx).DecideAll(vaultengines.ToAdopt(req.in(), m.Folder))
	})
}

// tune applies the settings of a request. Clients send an empty lifetime to leave it unchanged.
func tune(m *vaultengines.Mount, settings params) (err error) {
	if err := settings.rejectAny(unsupportedTuning...); err != nil {
		return err
	}
	if shown := scalar(settings["listing_visibility"]); shown != "" && shown != "hidden" {
		return unsupportedParameter("listing_visibility")
	}
	if !isNull(settings[keyDescription]) {
		m.Description = scalar(settings[keyDescription])
	}
	for key, ttl := range map[string]*time.Duration{keyDefaultTTL: &m.DefaultTTL, keyMaxTTL: &m.MaxTTL} {
		switch scalar(settings[key]) {
		case "":
		case "system":
			*ttl = 0
		default:
			if *ttl, err = settings.duration(key); err != nil {
				return err
			}
		}
	}
	options, err := settings.object(keyOptions)
	for key, raw := range options {
		switch text := scalar(raw); {
		case key == "version" && text != "":
			m.Version, _ = strconv.Atoi(text)
			m.Version, m.VersionImplied = cmp.Or(m.Version, -1), false // rejected when it is stored
		case key == "folder" && vaultengines.AsFolder(text) != m.Folder:
			return fault.Field("options.folder", "cannot be changed")
		case key != "version" && key != "folder":
			return fault.Field(keyOptions, "can only have version and folder")
		}
	}
	return err
}

func (h *Handler) enableMount(req *request) (response, error) {
	body, err := req.body(smallBody, "type", keyDescription, keyOptions, "config", "local", "seal_wrap", "external_entropy_access", "plugin_name", "plugin_version")
	config, badConfig := body.object("config")
	options, badOptions := body.object(keyOptions)
	local, badLocal := body.boolean("local")
	if err := cmp.Or(err, badConfig, badOptions, badLocal, body.rejectAny("seal_wrap", "external_entropy_access", "plugin_name", "plugin_version")); err != nil {
		return response{}, err
	}
	warnUnknown(req, config, tuningKeys...)
	m := vaultengines.Mount{
		Path: vaultengines.AsFolder(req.name), Type: scalar(body["type"]), Local: local,
		Folder: vaultengines.AsFolder(scalar(options["folder"])),
	}
	switch m.Type {
	case vaultengines.KV, "generic", "kv-v1":
		m.Type, m.Version, m.VersionImplied = vaultengines.KV, 1, true
	case "kv-v2":
		m.Type, m.Version = vaultengines.KV, 2
	}
	if err := cmp.Or(tune(&m, config), tune(&m, params{keyDescription: body[keyDescription], keyOptions: body[keyOptions]})); err != nil {
		return response{}, err
	}
	m.Adopts, req.space.Author.Decide = scalar(options["folder"]) != "", core.CallFrom(req.ctx).DecideAll
	if m.Adopts {
		if err := req.space.Author.Decide(vaultengines.ToAdopt(req.in(), m.Folder)); err != nil {
			return response{}, err
		}
	}
	return response{}, req.space.Enable(req.ctx, m, m.Adopts)
}

func (h *Handler) disableMount(req *request) (response, error) {
	others, known := map[string]vaultengines.Others{
		"": vaultengines.RejectOthers, "keep": vaultengines.KeepOthers, "destroy": vaultengines.DestroyOthers,
	}[req.query.Get(keyOthers)]
	if !known {
		return response{}, fault.Field(keyOthers, "must be keep or destroy")
	}
	m := mountAt(req.space, req.name)
	if m == nil {
		return response{}, nil
	}
	realm, err := h.Logins.Latest(req.ctx, logins.Vault, req.in())
	if err != nil {
		return response{}, err
	}
	asInVault := m.Type == vaultengines.KV && others != vaultengines.KeepOthers
	if asInVault && realm.UnrestrictedGrants() {
		others = vaultengines.DestroyOthers
	} else if others != vaultengines.RejectOthers {
		err = core.CallFrom(req.ctx).DecideAll(vaultengines.ToAdopt(req.in(), m.Folder))
	}
	if err != nil && asInVault {
		err = mentionSetting(realm, err)
	}
	if err != nil {
		return response{}, err
	}
	return response{}, req.space.Disable(req.ctx, m, others)
}
