//go:build integration

package webhook

import (
	"crypto/rand"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"testing"
	"time"

	"go.opentelemetry.io/otel/metric/noop"
	"google.golang.org/protobuf/encoding/prototext"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/live"
	"supercluster/secrets/envelope"
	"supercluster/test/testutil/testnode"
	"supercluster/test/testutil/testreceiver"
	"supercluster/test/testutil/wait"
)

// node is a real region of one node. Tests start and stop runners on it.
type node struct {
	*testing.T
	region *region.Region
	views  *live.Runner
	key    *envelope.Key
	runner *Runner
}

func random() (b [16]byte) {
	_, _ = rand.Read(b[:]) // it does not fail
	return b
}

func newKey(t *testing.T) *envelope.Key {
	key, err := envelope.Parse(envelope.NewKey(random))
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func newNode(t *testing.T) *node {
	t.Parallel()
	n := &node{T: t, key: newKey(t)}
	started := testnode.Start(t, region.Config{})
	n.region, n.views = started.Region, started.Views
	return n
}

func (n *node) check(err error) {
	n.Helper()
	if err != nil {
		n.Fatal(err)
	}
}

// start starts a runner, which knows only what the store has.
func (n *node) start(tune ...func(*Config)) (stop func()) {
	cfg := Config{
		Region: n.region, Views: n.views, Oldest: func() uint64 { return n.region.Status().Compacted.Data }, Secrets: n.key, Node: "n1",
		IsServer: func(netip.AddrPort) bool { return false }, Log: slog.New(slog.DiscardHandler), Meter: noop.NewMeterProvider().Meter(""),
	}
	for _, change := range tune {
		change(&cfg)
	}
	var err error
	n.runner, err = New(cfg)
	n.check(err)
	return testnode.Run(n.T, n.runner.Run)
}

func (n *node) writer() registry.Write {
	return registry.Write{Secrets: n.key, NewID: random, Writer: record.Writer{Time: time.Now().UnixNano()}}
}

func (n *node) do(op record.Op, err error) uint64 {
	n.Helper()
	n.check(err)
	res, err := n.region.Propose(n.Context(), op)
	n.check(err)
	n.check(n.views.Wait(n.Context(), n.region.Freshness().Positions))
	return res.Revision
}

// hookOp builds the write of a webhook that selects config entries, with more fields in text format.
func (n *node) hookOp(name, url, fields string, w registry.Write) (record.Op, error) {
	m := &pb.Webhook{}
	n.check(prototext.Unmarshal(fmt.Appendf(nil, `name: %q url: %q kinds: "config" %s`, name, url, fields), m))
	if m.GetSecret() == "" {
		m.Secret = testreceiver.Secret
	}
	op, _, err := registry.PutResourceOp(n.views.View(), registry.ResourceOf(record.KindWebhook, m), registry.Condition{}, w)
	return op, err
}

func (n *node) hook(name, url, fields string) uint64 {
	n.Helper()
	return n.do(n.hookOp(name, url, fields, n.writer()))
}

// reseal writes a webhook as a rotation of the master key does.
func (n *node) reseal(name string) {
	n.Helper()
	hook, _ := n.views.View().Webhook(registry.NamespaceOf("", ""), name)
	rec, _, _, err := n.region.Get(n.Context(), hook.Key, 0, record.LevelLocal)
	n.check(err)
	n.check(registry.Reseal(n.key, registry.RefTo(record.KindWebhook, "", "", name), &rec, random))
	put := record.TxnOp{Type: record.TxnPut, Key: rec.Key, Value: rec.Value, Attributes: record.Attributes{Flags: rec.Attributes.Flags}}
	n.do(record.Op{Type: record.OpTxn, Tenant: rec.Key.Tenant, Txn: &record.Txn{Shard: record.ShardData, Then: []record.TxnOp{put}}}, nil)
}

// put writes config entries in one transaction.
func (n *node) put(names ...string) uint64 {
	n.Helper()
	var items []registry.Item
	for _, name := range names {
		items = append(items, registry.ItemOf(record.KindConfig, &pb.Config{Name: name, Value: []byte("v")}))
	}
	op, _, err := registry.PutItemsOp(n.views.View(), items, true, n.writer())
	return n.do(op, err)
}

func (n *node) remove(kind record.Kind, name string) {
	n.Helper()
	n.do(registry.DeleteResourceOp(n.views.View(), registry.RefTo(kind, "", "", name), 0, n.writer()))
}

func (n *node) compact(revision uint64) {
	n.Helper()
	n.do(record.Op{Type: record.OpCompact, Compact: &record.Compact{Shard: record.ShardData, Revision: revision}}, nil)
}

// await waits until the status of a webhook meets a condition.
func (n *node) await(name string, holds func(*pb.WebhookStatus) bool) (s *pb.WebhookStatus) {
	n.Helper()
	defer func() {
		if n.Failed() {
			n.Logf("the last status is %v", s)
		}
	}()
	wait.For(n.T, time.Minute, "the status of "+name, func() bool {
		resp, err := n.runner.status(n.Context(), &pb.ListWebhookStatusRequest{Name: name})
		n.check(err)
		s = resp.GetWebhooks()[0]
		return holds(s)
	})
	return s
}

func inState(state string) func(*pb.WebhookStatus) bool {
	return func(s *pb.WebhookStatus) bool { return s.GetState() == state }
}

func caughtUp(s *pb.WebhookStatus) bool { return s.GetState() == stateOK && s.GetLag() == 0 }

// positions returns the stored positions.
func (n *node) positions() (all []*pb.WebhookPosition) {
	t := &term{Runner: n.runner}
	n.check(t.load(n.Context()))
	for _, p := range t.stored {
		all = append(all, p)
	}
	return all
}

func (n *node) want(got []string, want ...string) {
	n.Helper()
	if !slices.Equal(got, want) {
		n.Fatalf("the receiver accepted %q, want %q", got, want)
	}
}

func numbered(count int) (names []string) {
	for i := range count {
		names = append(names, fmt.Sprintf("n/%03d", i))
	}
	return names
}
