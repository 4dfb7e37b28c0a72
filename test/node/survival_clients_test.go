package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/metadata"

	pb "supercluster/api/gen/supercluster/v1"
	library "supercluster/client"
	"supercluster/test/testutil/testcli"
	"supercluster/test/testutil/testlog"
	"supercluster/test/testutil/wait"
)

// mutingRelay forwards connections to a server. While it is muted, it still accepts them, but loses the responses.
type mutingRelay struct {
	address string
	muted   atomic.Bool
	// sent has everything that clients have sent.
	sent testlog.Buffer
}

func startMutingRelay(t *testing.T, server string) *mutingRelay {
	l := importOK(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { _ = l.Close() })
	r := &mutingRelay{address: l.Addr().String()}
	go func() {
		for in, err := l.Accept(); err == nil; in, err = l.Accept() {
			go r.relay(in, server)
		}
	}()
	return r
}

func (r *mutingRelay) relay(in net.Conn, server string) {
	defer in.Close()
	out, err := net.Dial("tcp", server)
	if err != nil {
		return
	}
	go func() {
		defer out.Close()
		_, _ = io.Copy(io.MultiWriter(&r.sent, out), in)
	}()
	for buffer, lost := make([]byte, 1<<16), false; ; {
		n, err := out.Read(buffer)
		switch muted := r.muted.Load(); {
		case muted && err == nil:
			lost = true
		case err != nil || lost:
			return
		default:
			_, _ = in.Write(buffer[:n])
		}
	}
}

func clientOf(t *testing.T, servers string, onRegion func(string)) *library.Client {
	c := importOK(library.New(library.Config{Servers: strings.Split(servers, ","), Timeout: 30 * time.Second, OnRegion: onRegion}))
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// runOn runs a command with a list of servers, and returns all its output.
func runOn(ctx context.Context, servers, line string, out *testlog.Buffer) (string, int) {
	code := testcli.Run(ctx, append(strings.Fields(line), "--server", servers), strings.NewReader(""), out, out)
	return out.String(), code
}

func TestSurvival_ClientsFailOver(t *testing.T) {
	for _, outage := range []string{"killed", "cut off", "hung"} {
		t.Run(outage, func(t *testing.T) { clientsFailOver(t, outage) })
	}
}

func clientsFailOver(t *testing.T, outage string) {
	d, all := startGroupRegions(t, 3)
	all[0].do("namespace create plain")
	all[0].do("namespace federate plain --home dc1")
	surviveEverywhere(all)
	all[0].awaitGroup()
	own, other := startMutingRelay(t, all[0].Config.Listen.GRPC), startMutingRelay(t, all[1].Config.Listen.GRPC)
	if outage == "killed" { // its port refuses connections
		own.address = all[0].Config.Listen.GRPC
	}
	ctx, servers := within(t, 3*time.Minute), "dc1="+own.address+",dc2="+other.address
	var region atomic.Value
	holder, contender := clientOf(t, servers, func(name string) { region.Store(name) }), clientOf(t, all[2].Config.Listen.GRPC, nil)
	lock := importOK(holder.Acquire(ctx, "job"))
	var watched testlog.Buffer
	go runOn(ctx, servers, "kv watch w/ --prefix --progress", &watched)
	wait.For(t, time.Minute, "the watch starts", func() bool { return strings.Contains(watched.String(), "progress") })
	importOK(holder.PutKey(ctx, "w/0", nil))

	own.muted.Store(outage == "hung")
	expiry := lock.Lease().Expiry()
	if outage == "killed" {
		importOK(0, d.Kill("dc1"))
	} else {
		importOK(0, errors.Join(d.SetCut("dc1", "dc2", true), d.SetCut("dc1", "dc3", true)))
	}
	importOK(contender.PutKey(ctx, "w/1", nil))
	importOK(holder.PutKey(ctx, "w/2", []byte("fenced"), lock.Fence()))
	out, _ := runOn(ctx, servers, "kv get w/2", &testlog.Buffer{})
	if !strings.Contains(out, "fenced") || !strings.Contains(out, "region dc2 answered") {
		t.Errorf("a new client got %q", out)
	}
	if out, code := runOn(ctx, servers, "kv put w/3 new", &testlog.Buffer{}); code != 0 {
		t.Errorf("a new client cannot write: %s", out)
	}
	out, code := runOn(ctx, servers, "kv put stays-at-home 1 -n plain --timeout 6s", &testlog.Buffer{})
	if (code == 0) != (outage == "cut off") || outage == "killed" && !strings.Contains(out, "cannot fail over") {
		t.Errorf("a write to an ordinary namespace exits with %d: %s", code, out)
	}
	if strings.Contains(other.sent.String(), "stays-at-home") {
		t.Error("the key of an ordinary namespace was sent to another region")
	}
	wait.For(t, time.Minute, "the first TTL has passed", func() bool { return time.Now().After(expiry) })
	if _, err := contender.TryAcquire(ctx, "job"); !errors.Is(err, library.ErrLocked) || lock.Err() != nil {
		t.Fatalf("the contender got %v, and the holder %v", err, lock.Err())
	}

	own.muted.Store(false)
	if outage == "killed" {
		importOK(0, all[0].Start(t.Context()))
	}
	importOK(0, d.SetCut("", "", false))
	wait.For(t, time.Minute, "the client returns", func() bool {
		_, err := holder.GetKey(ctx, "w/0")
		return err == nil && region.Load() == ""
	})
	importOK(holder.PutKey(ctx, "w/4", nil, lock.Fence()))
	wait.For(t, time.Minute, "the watch has the last key", func() bool { return strings.Contains(watched.String(), "w/4") })
	for n := range 5 {
		if strings.Count(watched.String(), fmt.Sprint(" w/", n)) != 1 {
			t.Errorf("the watch does not have key %d once:\n%s", n, watched.String())
		}
	}
}

func TestSurvival_ClientsWriteOnceAndOnlyToMembers(t *testing.T) {
	_, all := startGroupRegions(t, 4)
	all[0].do("namespace create plain")
	all[0].do("namespace federate plain --home dc1")
	surviveEverywhere(all[:3])
	ctx, own := within(t, time.Minute), startMutingRelay(t, all[0].Config.Listen.GRPC)
	c := clientOf(t, "dc1="+own.address+",dc4="+all[3].Config.Listen.GRPC+",dc2="+all[1].Config.Listen.GRPC, nil)
	keys, put := pb.NewKVServiceClient(c), &pb.PutKeyRequest{Put: &pb.KeyPut{Key: []byte("a")}, Options: &pb.WriteOptions{}}
	importOK(0, c.PrepareWrite(ctx, put.GetOptions()))
	own.muted.Store(true)
	if h := importOK(keys.PutKey(ctx, put)).GetHeader(); !h.GetDuplicate() || importOK(c.GetKey(ctx, "a")).GetVersion() != 1 {
		t.Errorf("the write whose response was lost has the header %v", h)
	}
	importOK(c.PutKey(ctx, "b", nil))
	page := importOK(keys.ListKeys(ctx, &pb.ListKeysRequest{PageSize: 1}))
	rest := importOK(keys.ListKeys(ctx, &pb.ListKeysRequest{PageSize: 1, PageToken: page.GetNextPageToken()}))
	if len(rest.GetKvs()) != 1 || string(rest.GetKvs()[0].GetKey()) != "b" {
		t.Errorf("the second page is %v", rest)
	}

	// The servers refuse by themselves: an ordinary namespace, a client of an unknown region, and a server outside the group.
	// A region outside the group that shares the tenant has no locks of its own there, so its clients are served.
	for _, call := range []struct {
		to              int
		from, namespace string
	}{{1, "dc1", "plain"}, {1, "dc4", "default"}, {1, "dc9", "default"}, {3, "dc1", "default"}} {
		visit := metadata.AppendToOutgoingContext(ctx, "x-failover", "region "+call.from)
		_, err := pb.NewLockServiceClient(all[call.to].nativeConn()).GetLock(visit, &pb.GetLockRequest{Namespace: call.namespace, Name: "l"})
		if served := call.from == "dc4"; served != (err == nil) || !served && !strings.Contains(err.Error(), "cannot fail over") {
			t.Errorf("%+v returned %v", call, err)
		}
	}
}
