//go:build integration

package upgrade_test

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/vault/vaultengines"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/secrets/store"
	"supercluster/test/testutil/testdev"
	"supercluster/test/testutil/wait"
	"supercluster/upgrade"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestSteps_StoreTheMountOfAReplicatedSecret(t *testing.T) {
	n := testdev.Start(t, nil).All[0].Running()
	ref := registry.Ref{NamespaceKey: registry.NamespaceOf("", ""), Kind: record.KindSecret, Name: "app/db"}
	stored := func() *pb.Secret {
		secret, _ := n.Live.View().Secret(ref.NamespaceKey, ref.Name)
		return secret.Message
	}
	write := registry.Write{Writer: record.Writer{Time: time.Now().UnixNano(), Actor: "test"}}
	// Release 0.4.0 stored no mount, which the store now adds to every write.
	withoutMount := func(ctx context.Context, op record.Op) (record.Result, error) {
		value, m := &op.Txn.Then[0].Value, &pb.Secret{}
		err := proto.Unmarshal(*value, m)
		if err != nil {
			return record.Result{}, err
		}
		m.VaultMount = ""
		if *value, err = proto.Marshal(m); err != nil {
			return record.Result{}, err
		}
		return n.Region.Propose(ctx, op)
	}
	change := store.Change{Ref: ref, Write: write, Propose: withoutMount, Edit: func(d *store.Draft) error {
		d.Secret.Regions = []string{"dc2"}
		return nil
	}}
	if _, _, err := n.Secrets.Store.Update(t.Context(), change); err != nil {
		t.Fatal(err)
	}
	if err := n.Secrets.Store.CatchUp(t.Context()); err != nil {
		t.Fatal(err)
	}
	steps := upgrade.Steps{
		Region: n.Region, Views: n.Live, Engines: vaultengines.New(n.Secrets.Store, nil), Log: slog.New(slog.DiscardHandler),
	}
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	running.Go(func() { _ = steps.Run(ctx) })
	wait.For(t, 30*time.Second, "the mount", func() bool { return stored().GetVaultMount() == "secret/" })
}
