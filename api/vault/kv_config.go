package vault

import (
	"cmp"
	"encoding/json"
	"strconv"
	"strings"
	"time"

	"supercluster/api/vault/vaultengines"
	"supercluster/internal/base/fault"
	"supercluster/registry/secretspec"
	"supercluster/secrets/store"
)

// neverDelete is what Vault stores for any negative delete_version_after.
const neverDelete = -time.Second

func (h *Handler) readConfig(req *request) (response, error) {
	c := req.mount.Config
	return response{data: object{keyMaxVersions: c.MaxVersions, keyCASRequired: c.RequireVersion, keyDeleteAfter: c.TTL.String()}}, nil
}

// writeConfig requires the capability only for a change, so any caller may send the settings that already apply.
func (h *Handler) writeConfig(req *request) (response, error) {
	body, err := req.body(smallBody, keyMaxVersions, keyCASRequired, keyDeleteAfter)
	old := req.mount.Config
	next := old
	if err := cmp.Or(err, configure(&next, body)); err != nil || next == old {
		return response{}, err
	}
	onlyDefault := old == store.MountConfig{} && next == store.MountConfig{MaxVersions: secretspec.DefaultMaxVersions}
	if onlyDefault && (!req.can(capUpdate, req.policyPath()) || !req.space.StoresConfig()) {
		return response{}, nil
	}
	return methodWrite.guard(func(_ *Handler, req *request) (response, error) {
		return response{}, req.space.Tune(req.ctx, req.mount, func(m *vaultengines.Mount) error { return configure(&m.Config, body) })
	})(h, req)
}

// configure applies the settings that a request has.
func configure(c *store.MountConfig, body params) error {
	most, badMost := body.integer(keyMaxVersions)
	required, badRequired := body.boolean(keyCASRequired)
	text, negative := strings.CutPrefix(scalar(body[keyDeleteAfter]), "-")
	ttl, badTTL := params{keyDeleteAfter: json.RawMessage(strconv.Quote(text))}.duration(keyDeleteAfter)
	switch err := cmp.Or(badMost, badRequired, badTTL); {
	case err != nil:
		return err
	case most < 0 || most > secretspec.MaxVersions:
		return fault.Field(keyMaxVersions, "must be between 0 and %d", secretspec.MaxVersions)
	case ttl > secretspec.MaxTTL:
		return fault.Field(keyDeleteAfter, "must be at most 100 years")
	}
	if ttl = ttl.Truncate(time.Second); negative && ttl > 0 {
		ttl = neverDelete
	}
	setIf(body, keyMaxVersions, &c.MaxVersions, uint32(most))
	setIf(body, keyCASRequired, &c.RequireVersion, required)
	setIf(body, keyDeleteAfter, &c.TTL, ttl)
	return nil
}
