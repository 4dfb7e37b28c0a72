//go:build integration

package server

import (
	"bytes"
	"context"
	"fmt"
	"path/filepath"
	"sync/atomic"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/secrets/store"
)

// clearKeys stores data keys as they are. Package keyring has the tests of real keys.
type clearKeys struct {
	sealed  atomic.Bool
	wrapped atomic.Int64
}

func (k *clearKeys) Wrap(ctx context.Context, tenant string, key, binding []byte) (uint64, []byte, error) {
	k.wrapped.Add(1)
	key, err := k.Unwrap(ctx, tenant, 1, key, binding)
	return 1, key, err
}

func (k *clearKeys) Unwrap(_ context.Context, _ string, _ uint64, wrapped, _ []byte) ([]byte, error) {
	if k.sealed.Load() {
		return nil, fault.New(fault.Sealed, "the node is sealed")
	}
	return bytes.Clone(wrapped), nil
}

// secretsHarness is a server with secrets, tokens and an audit log.
type secretsHarness struct {
	*auditHarness
	auditDir  string
	keys      *clearKeys
	secrets   pb.SecretServiceClient
	resources pb.ResourceServiceClient
}

// newOldSecretsHarness returns a server whose region has the feature level of the previous release.
func newOldSecretsHarness(t *testing.T, change ...func(*Config)) *secretsHarness {
	h := &secretsHarness{keys: &clearKeys{}, auditDir: filepath.Join(t.TempDir(), "audit")}
	change = append(change, withAudit(t, h.auditDir, 1<<20), func(c *Config) { c.SecretParts.Store = store.New(c.Region, c.Views, h.keys) })
	h.auditHarness = &auditHarness{harness: newHarness(t, change...), t: t}
	h.secrets, h.resources = pb.NewSecretServiceClient(h.conn), pb.NewResourceServiceClient(h.conn)
	return h
}

func newSecretsHarness(t *testing.T, change ...func(*Config)) *secretsHarness {
	h := newOldSecretsHarness(t, change...)
	h.ok(h.region.Propose(t.Context(), record.Op{Type: record.OpRaise, Raise: &record.Raise{Level: record.FeatureLevel}}))
	return h
}

// putSecret sends a request that is written in JSON.
func (h *secretsHarness) putSecret(ctx context.Context, request string) (*pb.PutSecretResponse, error) {
	return h.secrets.PutSecret(ctx, parsed(h.t, &pb.PutSecretRequest{}, request))
}

// password writes a version with one field.
func (h *secretsHarness) password(name, value string) *pb.Secret {
	h.t.Helper()
	resp, err := h.putSecret(h.t.Context(), fmt.Sprintf(`{"name":%q,"value":{"fields":{"password":%q}}}`, name, value))
	h.ok(resp, err)
	return resp.GetSecret()
}

func (h *secretsHarness) wantPassword(name string, version uint64, want string) {
	h.t.Helper()
	resp, err := h.secrets.RevealSecret(h.t.Context(), &pb.RevealSecretRequest{Name: name})
	if err != nil || resp.GetVersion().GetVersion() != version || resp.GetValue().GetFields()["password"] != want {
		h.t.Fatalf("%s is %v, %v; want %q at version %d", name, resp.GetValue().GetFields(), err, want, version)
	}
}

func (h *secretsHarness) metadata(name string) *pb.Secret {
	h.t.Helper()
	resp, err := h.resources.GetResource(h.t.Context(), &pb.GetResourceRequest{Kind: "secret", Name: name})
	h.ok(resp, err)
	return resp.GetResource().GetSecret()
}

// holder returns the context of a caller whose role has rules that are written in JSON.
func (h *secretsHarness) holder(name, rules string) context.Context {
	h.t.Helper()
	role := parsed(h.t, &pb.Resource{}, fmt.Sprintf(`{"role":{"name":%q,"rules":[%s]}}`, name, rules))
	h.ok(h.resources.PutResource(h.t.Context(), &pb.PutResourceRequest{Resource: role}))
	ctx, _ := h.token("default", name, name)
	return ctx
}

func secretResource(m *pb.Secret) *pb.Resource {
	return &pb.Resource{Value: &pb.Resource_Secret{Secret: m}}
}

func secretDocuments(all ...*pb.Secret) (documents []*pb.Document) {
	for _, m := range all {
		documents = append(documents, &pb.Document{Value: &pb.Document_Resource{Resource: secretResource(m)}})
	}
	return documents
}
