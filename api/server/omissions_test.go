//go:build integration

package server

import (
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

func TestOmissions_RemoveNoProtection(t *testing.T) {
	const rotated, tls = `{"secret":{"name":"a","rotation":{"every":"3600s","password":{}}}}`, `{"service":{"name":"a","tls":{}}}`
	h, ctx := newSecretsHarness(t), t.Context()
	for _, c := range []struct{ stored, written, field, hint string }{
		{tls, `{"service":{"name":"a"}}`, "service.tls", "remove: [tls]"},
		{tls, `{"service":{"name":"a","remove":["tls"]}}`, "", ""},
		{tls, `{"service":{"name":"a","tls":{},"remove":["tls"]}}`, "service.remove[0]", ""},
		{tls, `{"service":{"name":"a","remove":["tsl"]}}`, "service.remove[0]", ""},
		{rotated, `{"secret":{"name":"a","description":"b"}}`, "secret.rotation", "remove: [rotation]"},
		{rotated, `{"secret":{"name":"a","remove":["rotation.every"]}}`, "secret.rotation", "rotation]"},
		{rotated, `{"secret":{"name":"a","rotation":{"password":{}}}}`, "secret.rotation.every", "remove: [rotation.every]"},
		{rotated, `{"secret":{"name":"a","remove":["rotation"]}}`, "", ""},
	} {
		in := parsed(t, &pb.Resource{}, c.written)
		documents := []*pb.Document{{Value: &pb.Document_Resource{Resource: in}}}
		for prefix, write := range map[string]func() (any, error){
			"": func() (any, error) { return h.resources.PutResource(ctx, &pb.PutResourceRequest{Resource: in}) },
			"documents[0].": func() (any, error) {
				return h.resources.ApplyResources(ctx, &pb.ApplyResourcesRequest{Documents: documents})
			},
		} {
			h.ok(h.resources.PutResource(ctx, &pb.PutResourceRequest{Resource: parsed(t, &pb.Resource{}, c.stored)}))
			checked, err := h.resources.CheckResources(ctx, &pb.CheckResourcesRequest{Documents: documents})
			h.ok(checked, err)
			if got := checked.GetResults()[0].GetError(); got.GetField() != c.field || !strings.Contains(got.GetHint(), c.hint) {
				t.Errorf("%s: %v", c.written, got)
			}
			resp, err := write()
			if c.field == "" {
				h.ok(resp, err)
			} else {
				_ = wantFault(t, err, fault.Invalid, prefix+c.field)
			}
		}
	}
}

func TestOmissions_RollbackReplacesTheWholeService(t *testing.T) {
	h, ctx := newSecretsHarness(t), t.Context()
	registry := pb.NewRegistryServiceClient(h.conn)
	plain, err := registry.PutService(ctx, &pb.PutServiceRequest{Service: &pb.Service{Name: "a"}})
	h.ok(plain, err)
	h.ok(registry.PutService(ctx, &pb.PutServiceRequest{Service: &pb.Service{Name: "a", Tls: &pb.BackendTLS{}}}))
	_, err = registry.PutService(ctx, &pb.PutServiceRequest{Service: &pb.Service{Name: "a"}})
	_ = wantFault(t, err, fault.Invalid, "service.tls")
	resp, err := h.resources.RollbackResource(ctx, &pb.RollbackResourceRequest{
		Kind: "service", Name: "a", ToRevision: plain.GetHeader().GetRevision(),
	})
	if got := resp.GetResource().GetService(); err != nil || got.GetTls() != nil || got.GetRemove() != nil {
		t.Errorf("%v, %v", got, err)
	}
}

func TestSecrets_DeletingTheResourceCanBeUndone(t *testing.T) {
	h, ctx := newSecretsHarness(t), t.Context()
	states := func(want string) {
		t.Helper()
		var got []string
		for _, v := range h.metadata("db").GetStatus().GetVersions() {
			got = append(got, v.GetState())
		}
		if strings.Join(got, " ") != want {
			t.Fatalf("the versions are %v, want %s", got, want)
		}
	}
	first := h.password("db", "a")
	h.ok(h.secrets.DeleteSecretVersions(ctx, &pb.DeleteSecretVersionsRequest{Name: "db"}))
	h.password("db", "b")
	h.password("db", "c")
	_, err := h.resources.DeleteResource(ctx, &pb.DeleteResourceRequest{
		Kind: "secret", Name: "db", ExpectRevision: first.GetMeta().GetModifyRevision(),
	})
	_ = wantFault(t, err, fault.Conflict, "")
	h.ok(h.resources.DeleteResource(ctx, &pb.DeleteResourceRequest{Kind: "secret", Name: "db"}))
	states("deleted deleted deleted")
	h.ok(h.secrets.UndeleteSecretVersions(ctx, &pb.UndeleteSecretVersionsRequest{Name: "db"}))
	states("deleted active active")
	h.wantPassword("db", 3, "c")
	_, err = h.resources.DeleteResource(ctx, &pb.DeleteResourceRequest{Kind: "route", Name: "db", Destroy: true})
	_ = wantFault(t, err, fault.Invalid, "destroy")
}

func TestSecrets_LoweringTheLimitRequiresConfirmation(t *testing.T) {
	h, ctx := newSecretsHarness(t), t.Context()
	for _, name := range []string{"document", "put"} {
		h.password(name, "1")
		h.password(name, "2")
	}
	secret := &pb.Secret{Name: "document", MaxVersions: 1}
	write := &pb.PutResourceRequest{Resource: &pb.Resource{Value: &pb.Resource_Secret{Secret: secret}}}
	_, err := h.resources.PutResource(ctx, write)
	_ = wantFault(t, err, fault.Invalid, "secret.max_versions")
	secret.Remove = []string{"versions"}
	h.ok(h.resources.PutResource(ctx, write))

	const lower = `"name":"put","update":["max_versions"],"settings":{"max_versions":1}`
	_, err = h.putSecret(ctx, `{`+lower+`}`)
	_ = wantFault(t, err, fault.Invalid, "settings.max_versions")
	h.ok(h.putSecret(ctx, `{`+lower+`,"force":true}`))
}
