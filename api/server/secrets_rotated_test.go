//go:build integration

package server

import (
	"cmp"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/secrets/store"
)

// newRotatedHarness returns a server whose secret db has a revoked login with the password "old", and a current one.
func newRotatedHarness(t *testing.T) *secretsHarness {
	var secrets *store.Store
	h := newSecretsHarness(t, func(c *Config) { secrets = store.New(c.Region, c.Views, &clearKeys{}) })
	h.password("db", "old")
	h.password("db", "current")
	edit := func(d *store.Draft) error {
		d.Secret.Rotation = &pb.SecretRotation{Postgres: &pb.PostgresRotation{Address: "db.example", Role: "app", AdminSecret: "admin"}}
		for i, v := range d.Secret.GetStatus().GetVersions() {
			v.Rotated, v.RotationId, v.RevokedBy, v.Retired = true, []string{"01", "02"}[i], "postgres", i == 0
		}
		return nil
	}
	_, _, err := secrets.Update(t.Context(), store.Change{Ref: registry.RefTo(record.KindSecret, "", "", "db"), Edit: edit})
	h.ok(nil, err)
	return h
}

func TestSecrets_PutRejectsARevokedCredential(t *testing.T) {
	h := newRotatedHarness(t)
	for _, merge := range []string{"false", "true"} {
		_, err := h.putSecret(t.Context(), `{"name":"db","merge":`+merge+`,"value":{"fields":{"password":"old"}}}`)
		if !fault.Is(fromGRPC(err), fault.Conflict) || !strings.Contains(err.Error(), "credential of version 1") {
			t.Fatalf("merge %s: %v", merge, err)
		}
	}
	h.ok(h.putSecret(t.Context(), `{"name":"db","merge":true,"value":{"fields":{"host":"db.example"}}}`))
	h.ok(h.putSecret(t.Context(), `{"name":"db","value":{"fields":{"user":"other","password":"old"}}}`))
	h.ok(h.secrets.DeleteSecretVersions(t.Context(), &pb.DeleteSecretVersionsRequest{Name: "db", Versions: []uint64{1}, Destroy: true}))
	h.password("db", "old")
}

func TestSecrets_WarnsOfLoginsThatAreLeftBehind(t *testing.T) {
	const want = `DROP ROLE IF EXISTS "app_02"`
	h := newRotatedHarness(t)
	same := h.metadata("db")
	moved := proto.CloneOf(same)
	moved.Rotation.Postgres.Address = "new.example"
	for m, warns := range map[*pb.Secret]bool{same: false, moved: true, {Name: "db", Remove: []string{"rotation"}}: true} {
		resp, err := h.resources.CheckResources(t.Context(), &pb.CheckResourcesRequest{Documents: secretDocuments(m)})
		h.ok(resp, err)
		if got := resp.GetResults()[0]; got.GetError() != nil || strings.Contains(strings.Join(got.GetWarnings(), "\n"), want) != warns {
			t.Errorf("%v: %v", m.GetRotation(), got)
		}
	}
	resp, err := h.resources.DeleteResource(t.Context(), &pb.DeleteResourceRequest{Kind: "secret", Name: "db", Destroy: true})
	if got := cmp.Or(resp.GetWarnings()...); err != nil || !strings.HasSuffix(got, want) {
		t.Errorf("%q, %v", got, err)
	}
}
