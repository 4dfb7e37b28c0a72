//go:build integration

package server

import (
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/secrets/store"
)

// newCopyHarness returns a server whose secret db is a copy, with a version that a webhook has installed.
func newCopyHarness(t *testing.T) *secretsHarness {
	var secrets *store.Store
	keys := &clearKeys{}
	h := newSecretsHarness(t, func(c *Config) { secrets = store.New(c.Region, c.Views, keys) })
	h.password("db", "canary")
	if _, _, err := secrets.Update(t.Context(), store.Change{Ref: registry.RefTo(record.KindSecret, "", "", "db"), Edit: func(d *store.Draft) error {
		d.Secret.Status.Home, d.Secret.Status.HomeId = "dc2", "02"
		v := d.Secret.GetStatus().GetVersions()[0]
		v.Rotated, v.RotationId, v.RevokedBy = true, "3f9a1c0b7d2e4a68", "webhook"
		return nil
	}}); err != nil {
		t.Fatal(err)
	}
	return h
}

func TestSecrets_Adopt(t *testing.T) {
	h := newCopyHarness(t)
	for name, verbs := range map[string]string{"writer": `"put","reveal"`, "remover": `"delete"`, "creator": `"create","delete"`} {
		ctx := h.holder(name, `{"verbs":[`+verbs+`],"kinds":["secret"]}`)
		for _, request := range []string{`{"name":"db","adopt":true}`, `{"name":"db","adopt":true,"expect_version":0}`, `{"name":"db","follow":"dc3"}`} {
			_, err := h.putSecret(ctx, request)
			_ = wantFault(t, err, fault.Denied, "")
		}
	}
	owner := h.holder("owner", `{"verbs":["put","delete"],"kinds":["secret"],"names":["db"]}`)
	for request, kind := range map[string]fault.Kind{
		`{"name":"db","adopt":true,"take_over":true}`: fault.Denied, // it requires reveal
		`{"name":"db","adopt":true,"follow":"dc3"}`:   fault.Invalid,
		`{"name":"db","follow":"dc3"}`:                fault.Unsupported,
	} {
		_, err := h.putSecret(owner, request)
		field := ""
		if kind == fault.Invalid {
			field = "follow"
		}
		_ = wantFault(t, err, kind, field)
	}
	h.ok(h.putSecret(owner, `{"name":"db","adopt":true}`))

	// The versions that keep the credential keep its rotation ID.
	h.ok(h.putSecret(owner, `{"name":"db","merge":true,"value":{"fields":{"user":"app"}}}`))
	h.password("db", "other")
	h.ok(h.secrets.RollbackSecret(owner, &pb.RollbackSecretRequest{Name: "db"}))
	h.password("db", "canary")
	h.ok(h.putSecret(owner, `{"name":"db","merge":true,"value":{"fields":{"user":"app"}},"remove_fields":["password"]}`))
	for _, v := range h.metadata("db").GetStatus().GetVersions() {
		if (v.GetRotationId() == "") != (v.GetVersion() == 3) {
			t.Errorf("the rotation ID is wrong in %v", v)
		}
	}
}
