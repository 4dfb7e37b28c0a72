package vault

import (
	"cmp"
	"math"
	"strconv"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/access"
	"supercluster/registry/secretspec"
)

// The parameters of the metadata of a secret, and of the configuration of the mount.
const (
	keyMaxVersions = "max_versions"
	keyCASRequired = "cas_required"
	keyDeleteAfter = "delete_version_after"
	keyCustom      = "custom_metadata"
)

// getSecret returns the metadata of the secret, or nil if it does not exist.
func (h *Handler) getSecret(req *request) (*pb.Secret, error) {
	if req.isFolder() {
		return nil, nil
	}
	resp, err := h.Resources.GetResource(req.ctx, &pb.GetResourceRequest{
		Kind: record.KindSecret.Name(), Tenant: req.tenant, Namespace: req.namespace, Name: req.name,
	})
	if isMissing(err) {
		return nil, nil
	}
	return resp.GetResource().GetSecret(), err
}

func (h *Handler) readMetadata(req *request) (response, error) {
	m, err := h.getSecret(req)
	if m == nil {
		return notFound, err
	}
	all, updated := m.GetStatus().GetVersions(), m.GetStatus().GetCreated()
	versions := make(map[string]versionState, len(all))
	for _, v := range all {
		versions[strconv.FormatUint(v.GetVersion(), 10)], updated = stateOf(v), v.GetCreated()
	}
	var oldest uint64 // Vault reports 0 until the secret has reached its limit
	if limit := int(req.mount.Config.Keeps(m)); len(all) >= limit || len(all) > 0 && all[0].GetVersion() > 1 {
		oldest = all[0].GetVersion()
	}
	return response{data: object{
		"created_time": timeText(m.GetStatus().GetCreated()), "updated_time": timeText(updated),
		"current_version": m.GetStatus().GetVersion(), "oldest_version": oldest, "versions": versions,
		keyMaxVersions: m.GetMaxVersions(), keyCASRequired: m.GetRequireVersion(), keyDeleteAfter: m.GetTtl().AsDuration().String(), keyCustom: m.GetLabels(),
	}}, nil
}

func (h *Handler) writeMetadata(req *request) (response, error) { return h.putSettings(req, false) }

func (h *Handler) patchMetadata(req *request) (response, error) { return h.putSettings(req, true) }

func (h *Handler) putSettings(req *request, patch bool) (response, error) {
	body, err := h.authorizedBody(req, pb.SecretService_PutSecret_FullMethodName, access.VerbPut, keyMaxVersions, keyCASRequired, keyDeleteAfter, keyCustom)
	if err != nil {
		return response{}, err
	}
	put := &pb.PutSecretRequest{Tenant: req.tenant, Namespace: req.namespace, Name: req.name, UpdateOnly: patch, Force: true}
	if put.Settings, err = settingsOf(body); err != nil {
		return response{}, err
	}
	for _, s := range [...]struct{ key, setting string }{
		{keyMaxVersions, "max_versions"}, {keyCASRequired, "require_version"}, {keyDeleteAfter, "ttl"}, {keyCustom, "labels"},
	} {
		if body.has(s.key) {
			put.Update = append(put.Update, s.setting)
		}
	}
	if len(put.GetUpdate()) == 0 {
		return response{}, nil
	}
	var removed []string
	if put.Settings.Labels, removed, err = labelsOf(body); err != nil {
		return response{}, err
	}
	if patch && !isNull(body[keyCustom]) {
		put.MergeLabels, put.RemoveLabels = true, removed
	}
	resp, err := h.Secrets.PutSecret(req.ctx, put)
	req.warnings = append(req.warnings, resp.GetWarnings()...)
	if body.has(keyCASRequired) && !put.GetSettings().GetRequireVersion() && req.mount.Config.RequireVersion {
		req.warn("Writes still require check-and-set, because %sconfig has cas_required.", req.mount.Path)
	}
	return response{}, err
}

// settingsOf reads the settings of a secret, except its custom metadata.
func settingsOf(body params) (*pb.SecretSettings, error) {
	most, badMost := body.integer(keyMaxVersions)
	required, badRequired := body.boolean(keyCASRequired)
	ttl, badTTL := body.duration(keyDeleteAfter)
	if err := cmp.Or(badMost, badRequired, badTTL); err != nil {
		return nil, err
	}
	if most < 0 || most > math.MaxUint32 {
		return nil, fault.Field(keyMaxVersions, "must be between 0 and %d", secretspec.MaxVersions)
	}
	settings := &pb.SecretSettings{MaxVersions: uint32(most), RequireVersion: required}
	if ttl > 0 {
		settings.Ttl = durationpb.New(ttl)
	}
	return settings, nil
}

// labelsOf reads the custom metadata, and returns the keys whose value is null separately.
func labelsOf(body params) (labels map[string]string, null []string, err error) {
	custom, err := body.object(keyCustom)
	labels = make(map[string]string, len(custom))
	for key, raw := range custom {
		switch {
		case isNull(raw):
			null = append(null, key)
		case raw[0] == '{' || raw[0] == '[':
			return nil, nil, fault.Field(keyCustom, "must have only strings as values")
		default:
			labels[key] = scalar(raw)
		}
	}
	return labels, null, err
}

func (h *Handler) deleteSecret(req *request) (response, error) {
	_, err := h.Resources.DeleteResource(req.ctx, &pb.DeleteResourceRequest{
		Kind: record.KindSecret.Name(), Tenant: req.tenant, Namespace: req.namespace, Name: req.name, Destroy: true,
	})
	return done(err)
}
