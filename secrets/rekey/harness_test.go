package rekey

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/secrets/keyring"
	"supercluster/secrets/store"
	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/testring"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// world is a region with one node, and the values that it must be able to read.
type world struct {
	*testring.Region
	t       *testing.T
	node    *testring.Node
	store   *store.Store
	rotator *Rotator
	values  map[registry.Ref]string
}

// newWorld has secrets in two tenants, and in two namespaces of the default tenant.
func newWorld(t *testing.T, keys keyring.Keys) *world {
	w := emptyWorld(t, keys)
	w.fill()
	return w
}

func emptyWorld(t *testing.T, keys keyring.Keys) *world {
	w := &world{Region: testring.NewRegion(t), t: t, values: map[registry.Ref]string{}}
	op, _, err := registry.CreateTenantOp(&pb.Tenant{Name: "acme"}, keyring.Random(), registry.Write{})
	w.Must(op, err)
	op, _, err = registry.CreateNamespaceOp(w.View(), &pb.Namespace{Name: "shop"}, registry.Write{})
	w.Must(op, err)
	w.restart(keys)
	return w
}

func (w *world) fill() {
	for i := range 5 {
		w.put("", "", fmt.Sprint("db/", i), fmt.Sprint("one", i))
		w.put("", "shop", fmt.Sprint("db/", i), fmt.Sprint("two", i))
	}
	w.put("acme", "", "db/0", "three")
}

// restart replaces the node by one that knows only its configured keys. Its steps are tiny.
func (w *world) restart(keys keyring.Keys) {
	w.node = w.Start("n1", keys)
	w.store, w.rotator = store.New(w.Region, w.Region, w.node.Ring), New(w.Region, w.Region, w.node.Ring)
	w.rotator.stepTime, w.rotator.batchRecords = 0, 2
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) change(ref registry.Ref, value string) store.Change {
	return store.Change{Ref: ref, Edit: func(d *store.Draft) error {
		_, err := d.Add(&pb.SecretValue{Fields: map[string]string{"password": value}})
		return err
	}}
}

func (w *world) put(tenant, namespace, name, value string) {
	w.t.Helper()
	ref := registry.RefTo(record.KindSecret, tenant, namespace, name)
	_, _, err := w.store.Update(w.t.Context(), w.change(ref, value))
	w.must(err)
	w.values[ref] = value
}

func (w *world) remove(ref registry.Ref) {
	w.t.Helper()
	op, err := registry.DeleteResourceOp(w.View(), ref, 0, registry.Write{})
	w.Must(op, err)
	delete(w.values, ref)
}

var certificate = sync.OnceValue(func() *pb.TLSCertificate {
	c := testca.New().Issue(testca.Names("shop.example"))
	der, _ := x509.MarshalPKCS8PrivateKey(c.PrivateKey)
	return &pb.TLSCertificate{
		Name: "shop", Chain: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Certificate[0]})),
		Key: string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})),
	}
})

// putSealed writes a certificate, and a webhook with a tenant-bound credential.
func (w *world) putSealed() {
	w.t.Helper()
	hook := &pb.Webhook{Name: "ci", Kinds: []string{"config"}, Url: "https://ci.example/hook", Secret: "whsec_" + strings.Repeat("A", 32)}
	for _, in := range []*pb.Resource{{Value: &pb.Resource_Certificate{Certificate: certificate()}}, {Value: &pb.Resource_Webhook{Webhook: hook}}} {
		op, _, err := registry.PutResourceOp(w.View(), in, registry.Condition{}, registry.Write{
			Secrets: w.node.Envelope(), NewID: keyring.Random, TenantBound: true, Writer: record.Writer{Time: time.Now().UnixNano()},
		})
		w.Must(op, err)
	}
}

// verify reads everything.
func (w *world) verify() {
	w.t.Helper()
	for ref, want := range w.values {
		value, _, err := w.store.Read(w.t.Context(), w.View(), ref, 0)
		if err != nil || value.GetFields()["password"] != want {
			w.t.Fatalf("%s is not readable: %v", ref, err)
		}
	}
	if problems := registry.SecretProblems(w.View(), w.node.Envelope()); len(problems) > 0 {
		w.t.Fatal(problems)
	}
}

// run does what the command does, and returns the sum of the responses.
func (w *world) run(master bool) (*pb.RekeyResponse, error) {
	req, sum := &pb.RekeyRequest{Master: master}, &pb.RekeyResponse{}
	for !sum.GetFinished() {
		resp, err := w.rotator.Step(w.t.Context(), req, record.Writer{Time: time.Now().UnixNano()})
		if err != nil {
			return nil, err
		}
		if resp.GetDone() > resp.GetTotal() {
			w.t.Errorf("the progress is %v", resp)
		}
		req.Target, req.Cursor = resp.GetTarget(), resp.GetCursor()
		resp.Resumed, resp.Warnings = resp.GetResumed() || sum.GetResumed(), append(sum.Warnings, resp.GetWarnings()...)
		sum = resp
	}
	return sum, nil
}

func (w *world) rekey(master bool) *pb.RekeyResponse {
	w.t.Helper()
	resp, err := w.run(master)
	w.must(err)
	return resp
}

// keyVersions counts the values of the default tenant by the version of their key.
func (w *world) keyVersions() map[uint64]int {
	counts := map[uint64]int{}
	for _, rec := range w.Records(record.KindSecretValue) {
		stored := &pb.StoredSecretValue{}
		if w.must(proto.Unmarshal(rec.Value, stored)); rec.Key.Tenant == 1 {
			counts[stored.GetKeyVersion()]++
		}
	}
	return counts
}

// ring returns the records of the key ring, by name.
func (w *world) ring() map[string]*pb.StoredKeySet {
	sets := map[string]*pb.StoredKeySet{}
	for _, rec := range w.Records(record.KindAuthority) {
		sets[rec.Key.Name] = &pb.StoredKeySet{}
		w.must(proto.Unmarshal(rec.Value, sets[rec.Key.Name]))
	}
	return sets
}

func (w *world) tenantKeys(name string) []*pb.StoredKey {
	tenant, _ := w.View().Tenant(name)
	return w.ring()["tenant/"+tenant.GetUid()].GetKeys()
}

type applyFunc = func() (record.Result, error)
