//go:build integration

package server

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	grpcstatus "google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"

	"supercluster/api/authn"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
	"supercluster/test/testutil/wait"
)

// keyWorld is a world on a real node, which serves keys and the etcd API.
type keyWorld struct {
	*world
	node *etcdHarness
}

// newKeyWorld has the tenants of the matrix. withoutToken authenticates the other callers.
func newKeyWorld(t *testing.T, withoutToken func(policy func() *rbac.Policy) principalFunc, change ...func(*Config)) *keyWorld {
	t.Helper()
	node := etcdNode(t, append(change, func(c *Config) {
		views := c.Views
		tokens := &authn.Tokens{Policy: func() *rbac.Policy { return views.View().Policy() }}
		c.Principal, c.Limits.OpenRate = tokens.Or(withoutToken(tokens.Policy)), 1e6
	})...)
	w := &keyWorld{&world{harness: node.harness, tokens: map[string]string{}}, node}
	for _, tenant := range []string{shop, rival} {
		w.write(t, `{"tenant":{"name":"`+tenant+`"}}`)
		w.write(t, `{"namespace":{"tenant":"`+tenant+`","name":"prod"}}`)
	}
	return w
}

// etcdRows returns the rows of the etcd listener, in order.
func (s *Server) etcdRows() (all []row) {
	for _, r := range s.etcd.rows {
		all = append(all, *r)
	}
	slices.SortFunc(all, func(a, b row) int { return strings.Compare(a.fullName, b.fullName) })
	return all
}

var inBrackets = regexp.MustCompile(`<[^>]*>`)

// withBytes replaces each <text> in a request by a JSON string with its base64.
func withBytes(request string) string {
	return inBrackets.ReplaceAllStringFunc(request, func(text string) string {
		return `"` + base64.StdEncoding.EncodeToString([]byte(strings.Trim(text, "<>"))) + `"`
	})
}

// TestMatrix_Keys is TestMatrix for keys, leases, locks and the etcd API.
func TestMatrix_Keys(t *testing.T) {
	w := newKeyWorld(t, func(func() *rbac.Policy) principalFunc { return as(access.RoleAnonymous) })
	w.populateKeys(t)
	var lines []string
	all := slices.Clone(keySamples)
	for i := range all {
		all[i].request = withBytes(all[i].request)
	}
	for _, c := range w.callsOf(t, all, true) {
		lines = append(lines, w.matrixLine(t, c))
	}
	wantMatrix(t, "testdata/permissions_keys.txt", nil, lines)

	conn, users := w.node.etcdClient(t).ActiveConnection(), []string{"etcd-user", "etcd-root"}
	w.populateEtcdUsers(t, conn)
	lines = nil
	unsampled := w.etcdRows()
	for _, s := range etcdSamples {
		name, _, _ := strings.Cut(s.method, " ")
		matches := func(r row) bool { return r.shortName() == name }
		i := slices.IndexFunc(w.etcdRows(), matches)
		if i < 0 {
			t.Fatalf("there is no method %s", name)
		}
		unsampled = slices.DeleteFunc(unsampled, matches)
		lines = append(lines, w.etcdLine(t, conn, &w.etcdRows()[i], s, users))
	}
	for _, r := range unsampled {
		t.Errorf("%s has no sample request: add a line to etcdSamples", r.fullName)
	}
	wantMatrix(t, "testdata/permissions_etcd.txt", users, lines)
}

func (w *keyWorld) populateKeys(t *testing.T) {
	w.write(t, `{"role":{"tenant":"shop","name":"web","rules":[{"verbs":["*"],"kinds":["kv"],"names":["web/*"]},{"verbs":["*"],"kinds":["lease"]}]}}`)
	for _, c := range matrixCallers[1:] {
		w.grant(t, c.name, c.tenant, c.role, c.namespace)
	}
	for tenant, marker := range map[string]string{shop: shopMarker, rival: rivalMarker} {
		// Lease 2 has a key outside the prefix.
		for id, key := range []string{"web/limits", "db/password"} {
			lease := parsed(t, &pb.GrantLeaseRequest{}, fmt.Sprintf(`{"tenant":%q,"id":%d,"ttl":"3600s"}`, tenant, id+1))
			_, err := handlers[pb.LeaseServiceServer](w.Server).GrantLease(devContext(t), lease)
			put := &pb.PutKeyRequest{Tenant: tenant, Put: &pb.KeyPut{Key: []byte(key), Value: []byte(marker), Lease: int64(id + 1)}}
			if _, putErr := handlers[pb.KVServiceServer](w.Server).PutKey(devContext(t), put); errors.Join(err, putErr) != nil {
				t.Fatal(err, putErr)
			}
		}
	}
}

// populateEtcdUsers enables authentication in the shop, with root and a user that has the prefix web/.
func (w *keyWorld) populateEtcdUsers(t *testing.T, conn *grpc.ClientConn) {
	admin := w.etcdAs(t, "shop/default/"+w.tokens["admin"])
	addEtcdUser(t, admin, "root", "root")
	addEtcdUser(t, admin, "web", "web", "web/", "web0")
	mustEtcd(t)(admin.AuthEnable(t.Context()))
	for caller, name := range map[string]string{"etcd-user": "web", "etcd-root": "root"} {
		resp, err := etcdserverpb.NewAuthClient(conn).Authenticate(t.Context(), &etcdserverpb.AuthenticateRequest{Name: "shop/default/" + name, Password: etcdPassword})
		if err != nil {
			t.Fatal(err)
		}
		w.tokens[caller] = strings.TrimPrefix(resp.GetToken(), "shop/default/")
	}
}

// etcdLine makes a call as every caller, in the shop and in other tenants, and returns its line of the golden file.
func (w *keyWorld) etcdLine(t *testing.T, conn *grpc.ClientConn, r *row, s sample, users []string) string {
	decisions := map[string]string{}
	// The users go first, because the last sample ends their tokens.
	for _, caller := range append(slices.Clone(users), callerNames(nil)...) {
		call := func(tenant string) outcome {
			ctx := t.Context()
			if token := w.tokens[caller]; token != "" {
				ctx = metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, tenant+"/default/"+token)
			}
			return overEtcd(ctx, t, conn, r.fullName, withBytes(s.request))
		}
		if !r.Public && (caller == "admin" || caller == "etcd-root") {
			if other, absent := call(rival), call(ghost); other.decision() == "allow" || other != absent {
				t.Errorf("%s as %s:\nof another tenant: %q\nof an absent tenant: %q", s.method, caller, other.text, absent.text)
			}
		}
		var o outcome
		// The snapshot of the previous caller can still occupy the tenant's only slot, which says nothing about permissions.
		wait.For(t, time.Minute, "a free slot for a snapshot", func() bool {
			o = call(shop)
			return s.method != "Maintenance/Snapshot" || o.decision() != "allow" || strings.HasSuffix(o.text, "<nil>")
		})
		if decisions[caller] = o.decision(); strings.Contains(o.text, rivalMarker) || o.decision() != "allow" && strings.Contains(o.text, shopMarker) {
			t.Errorf("%s reveals a value to %s: %q", s.method, caller, o.text)
		}
	}
	line := fmt.Sprintf("%-66s", s.method)
	for _, caller := range callerNames(users) {
		line += fmt.Sprintf(" %-9s", decisions[caller])
	}
	return strings.TrimSpace(line)
}

// overEtcd makes a call on the etcd listener, and returns its first response.
func overEtcd(ctx context.Context, t *testing.T, conn *grpc.ClientConn, method, request string) outcome {
	t.Helper()
	found, err := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(strings.ReplaceAll(method[1:], "/", ".")))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	desc := found.(protoreflect.MethodDescriptor)
	out := dynamicpb.NewMessage(desc.Output())
	err = exchangeOnce(ctx, conn, desc, method, parsed(t, dynamicpb.NewMessage(desc.Input()), request), out)
	wire, _ := proto.Marshal(out)
	switch code, text := grpcstatus.Code(err), fmt.Sprint(string(wire), err); {
	case strings.Contains(text, rpctypes.ErrPermissionDenied.Error()): // a watch reports it in a response
		return outcome{fault.Denied.String(), text}
	case code == codes.Unauthenticated || errors.Is(err, rpctypes.ErrGRPCUserEmpty):
		return outcome{fault.Unauthenticated.String(), text}
	case code == codes.Internal || code == codes.InvalidArgument || errors.Is(err, io.EOF):
		t.Errorf("%s: %v", method, err)
		fallthrough
	default:
		return outcome{text: text}
	}
}
