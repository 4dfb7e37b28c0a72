package node

import (
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testdev"
	"supercluster/test/testutil/testreceiver"
	"supercluster/test/testutil/wait"
)

// testAdvance raises the revision, which makes a commit without events and a gap. Every consumer of
// commits must reach the new revision, and deliver the write after it.
func testAdvance(t *testing.T, d *testdev.Regions, regions []regionClient) {
	const far, name = 1 << 33, "advance/a"
	ctx, address, receiver := within(t, 2*time.Minute), d.All[0].Config.Listen.GRPC, testreceiver.Start(t)
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	conns, err := procs.Dial(address, 1)
	check(err)
	defer conns[0].Close()
	cli := webhookCLI{t, []string{"--server", address}}
	cli.apply(webhookDocument("advance", receiver.URL, "kinds: [config], prefix: advance/, "+withSecret))
	before := regions[0].putUntil(ctx, t, name, "1", "").GetRevision()
	watch, err := pb.NewWatchServiceClient(conns[0]).Watch(ctx, &pb.WatchRequest{FromRevision: before + 1, Progress: durationpb.New(time.Second)})
	check(err)
	subscription, err := pb.NewSubscriptionServiceClient(conns[0]).Subscribe(ctx, &pb.SubscribeRequest{
		Targets: []*pb.SubscribeTarget{{Kind: "config", Prefix: "advance/"}}, Heartbeat: durationpb.New(time.Second),
	})
	check(err)
	_, err = subscription.Recv()
	check(err)
	// reach reads both streams up to a revision, and returns the number of changes of the entry.
	reach := func(revision uint64) (changes int) {
		for at := uint64(0); at < revision; {
			m, err := watch.Recv()
			check(err)
			at = m.GetRevision()
			changes += len(slices.DeleteFunc(m.GetEvents(), func(e *pb.Event) bool { return e.GetName() != name }))
		}
		for at := uint64(0); at < revision; {
			m, err := subscription.Recv()
			check(err)
			at, changes = m.GetRevision(), changes+len(m.GetUpdates())
		}
		return changes
	}

	advanced, err := pb.NewKVServiceClient(conns[0]).AdvanceRevision(ctx, &pb.AdvanceRevisionRequest{Revision: far})
	if check(err); advanced.GetHeader().GetSessionToken() == "" {
		t.Fatal("the advance has no session token")
	}
	if n := reach(far); n != 0 {
		t.Errorf("the advance caused %d changes", n)
	}
	// A linearizable list waits for the view, and a session in the other region for the heads of the channels.
	services, err := regions[0].registry.ListServices(ctx, &pb.ListServicesRequest{Read: &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_LINEARIZABLE}})
	if check(err); services.GetHeader().GetRevision() < far {
		t.Errorf("the view is at revision %d", services.GetHeader().GetRevision())
	}
	wait.For(t, time.Minute, "the other region reaches the revision", func() bool {
		_, err := regions[1].get(ctx, name, &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_SESSION, Session: advanced.GetHeader().GetSessionToken()})
		return err == nil
	})

	after := regions[0].putUntil(ctx, t, "advance/b", "2", "")
	if n := reach(regions[0].putUntil(ctx, t, name, "2", "").GetRevision()); n < 2 || after.GetRevision() <= far {
		t.Errorf("%d changes after revision %d", n, after.GetRevision())
	}
	if got := receiver.Await("advance/b"); !slices.Equal(got[:2], []string{"config.put advance/a", "config.put advance/b"}) {
		t.Errorf("the receiver accepted %q", got)
	}
	wait.For(t, time.Minute, "the other region imports the write", func() bool {
		got, _ := regions[1].get(ctx, name, nil)
		return string(got.GetConfig().GetValue()) == "2"
	})
}
