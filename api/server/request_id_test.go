//go:build integration

package server

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
)

const usedID = `"options":{"request_id":"used"}`

func (r auditedRegion) Pin() (state.Reader, func(), error) {
	return r.Region.(interface {
		Pin() (state.Reader, func(), error)
	}).Pin()
}

// failsEarlier has the methods whose samples lack a record or a key in these worlds, and so fail before they would write.
var failsEarlier = map[string]bool{
	"RegistryService/SetMaintenance": true, "ConfigService/RollbackConfig": true, "ResourceService/RollbackResource": true,
	"KeyRingService/Rekey": true, "MeshCAService/RotateMeshCA": true,
}

// Every method that takes a request ID rejects one that belongs to another request.
func TestRequestID_IsBoundInEveryMethod(t *testing.T) {
	t.Run("records", func(t *testing.T) { newWorld(t).wantUsedIDRejected(t, samples, false) })
	t.Run("keys", func(t *testing.T) {
		w := newKeyWorld(t, func(func() *rbac.Policy) principalFunc { return as(access.RoleAnonymous) })
		w.populateKeys(t)
		w.wantUsedIDRejected(t, keySamples, true)
	})
}

func (w *world) wantUsedIDRejected(t *testing.T, all []sample, onKeys bool) {
	ctx := w.as(t.Context(), "root")
	for _, resource := range []string{`{"config":{"tenant":"shop","name":"first"}}`, `{"tenant":{"name":"first"}}`} {
		request := `{"resource":` + resource + `,` + usedID + `}`
		if got := w.overGRPC(ctx, t, pb.ResourceService_PutResource_FullMethodName, request); got.kind != "" {
			t.Fatal(got.text)
		}
	}
	for _, c := range w.callsOf(t, all, onKeys) {
		if c.row == nil || c.method == "KVService/TxnKeys that reads" || !takesRequestID(t, c.row.fullName) {
			continue
		}
		request := strings.TrimSuffix(strings.ReplaceAll(withBytes(c.request), "$T", shop), "}") + "," + usedID + "}"
		name, _, _ := strings.Cut(c.method, " ")
		got := w.overGRPC(ctx, t, c.row.fullName, request)
		if !strings.Contains(got.text, "request ID was already used") && (!failsEarlier[name] || got.kind == "") {
			t.Errorf("%s: %q", c.method, got)
		}
	}
}

func takesRequestID(t *testing.T, method string) bool {
	found, err := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(strings.ReplaceAll(method[1:], "/", ".")))
	if err != nil {
		t.Fatal(err)
	}
	options := found.(protoreflect.MethodDescriptor).Input().Fields().ByName("options")
	return options != nil && options.Message() != nil && options.Message().Name() == "WriteOptions"
}

func TestRequestID_RevokesOnce(t *testing.T) {
	w := newWorld(t)
	ctx, tokens := w.as(t.Context(), "admin"), pb.NewRBACServiceClient(w.conn)
	create := &pb.CreateTokenRequest{Tenant: shop, Name: "ci", Options: &pb.WriteOptions{RequestId: "create"}}
	revoke := &pb.RevokeTokenRequest{Tenant: shop, Name: "ci", Options: &pb.WriteOptions{RequestId: "revoke"}}
	for _, duplicate := range []bool{false, true} {
		if _, err := tokens.CreateToken(ctx, create); err != nil {
			t.Fatal(err)
		}
		resp, err := tokens.RevokeToken(ctx, revoke)
		if err != nil || resp.GetHeader().GetDuplicate() != duplicate || (len(resp.GetTokens()) == 0) != duplicate {
			t.Fatalf("%v, %v, want duplicate %v", resp, err, duplicate)
		}
	}
	for _, used := range []*pb.WriteOptions{create.GetOptions(), revoke.GetOptions()} {
		put := &pb.PutConfigRequest{Config: &pb.Config{Tenant: shop, Name: "a"}, Options: used}
		_, err := pb.NewConfigServiceClient(w.conn).PutConfig(ctx, put)
		if !fault.Is(fromGRPC(err), fault.Conflict) {
			t.Errorf("%v: %v", used, err)
		}
	}
}

// An ID that was stored before level 9 has no hash.
func TestRequestID_WithoutHashDoesNotPassForAnotherEntry(t *testing.T) {
	h := newOldSecretsHarness(t)
	put := func(name string) (*pb.PutConfigResponse, error) {
		req := &pb.PutConfigRequest{Config: &pb.Config{Name: name}, Options: &pb.WriteOptions{RequestId: "old"}}
		return pb.NewConfigServiceClient(h.conn).PutConfig(t.Context(), req)
	}
	op, _, err := registry.PutConfigOp(h.views.View(), &pb.Config{Name: "a"}, registry.Condition{}, registry.Write{RequestID: "old"})
	if err != nil {
		t.Fatal(err)
	}
	h.ok(h.region.Propose(t.Context(), op))
	h.ok(h.region.Propose(t.Context(), record.Op{Type: record.OpRaise, Raise: &record.Raise{Level: record.FeatureLevel}}))
	if resp, err := put("a"); err != nil || !resp.GetHeader().GetDuplicate() {
		t.Errorf("the same entry: %v, %v", resp, err)
	}
	if resp, err := put("b"); !fault.Is(fromGRPC(err), fault.Conflict) {
		t.Errorf("another entry: %v, %v", resp, err)
	}
}
