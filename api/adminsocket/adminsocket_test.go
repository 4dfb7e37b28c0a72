//go:build integration

package adminsocket

import (
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"go.opentelemetry.io/otel/metric/noop"
	"google.golang.org/protobuf/proto"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/live"
	"supercluster/registry/rbac"
	"supercluster/test/testutil/must"
	"supercluster/test/testutil/testnode"
)

// node is a region of one node with its admin socket.
type node struct {
	dir    string
	views  *live.Runner
	server *Server
}

// startNode starts a node whose socket path is too long for a socket address, and that finds the
// socket of a server that crashed.
func startNode(t *testing.T) *node {
	n := &node{dir: filepath.Join(t.TempDir(), strings.Repeat("long", 30))}
	must.NoError(t, os.Mkdir(n.dir, 0o700))
	stale, err := listen(n.dir)
	must.NoError(t, err)
	must.NoError(t, stale.Close())
	if _, err := n.call(t, false); !fault.Is(err, fault.Unavailable) || !strings.Contains(err.Error(), "no server is listening") {
		t.Errorf("with a stale socket: %v", err)
	}
	started := testnode.Start(t, region.Config{DataDir: n.dir})
	n.views = started.Views
	log := slog.New(slog.DiscardHandler)
	c, err := core.New(core.Config{Region: started.Region, Views: n.views, Log: log, Meter: noop.Meter{}, Limits: core.Limits{ReadTimeout: time.Minute}})
	must.NoError(t, err)
	n.server = New(Config{DataDir: n.dir, Region: "dc1", Grants: c.Grants, Log: log})
	ready, done := make(chan struct{}), make(chan error, 1)
	go func() { done <- n.server.Run(t.Context(), func() { close(ready) }) }()
	select {
	case <-ready:
	case err := <-done:
		t.Fatalf("the node ended: %v", err)
	}
	t.Cleanup(func() {
		must.NoError(t, <-done)
		if _, err := os.Lstat(filepath.Join(n.dir, Name)); err == nil {
			t.Error("the socket outlives its server")
		}
	})
	return n
}

func (n *node) call(t *testing.T, reset bool) (*Response, error) {
	return Call(t.Context(), n.dir, Request{Reset: reset, Timeout: time.Minute})
}

// policy returns the policy after all acknowledged writes.
func (n *node) policy(t *testing.T) *rbac.Policy {
	_, _ = n.server.change(t.Context(), func(*registry.View, *record.Txn) error { return errNoneLeft })
	return n.views.View().Policy()
}

func (n *node) administers(t *testing.T, secret string) bool {
	policy := n.policy(t)
	stored := policy.Lookup(secret)
	if stored == nil {
		return false
	}
	who, _ := policy.Principal(stored)
	return who.Administers(access.AllTenants)
}

// addTokens creates region-wide tokens, and replaces the binding `admin` with one that gives them a role.
func (n *node) addTokens(t *testing.T, role string, names ...string) {
	_, err := n.server.change(t.Context(), func(v *registry.View, txn *record.Txn) error {
		binding := &pb.Binding{Roles: []string{role}}
		for _, name := range names {
			binding.Subjects = append(binding.Subjects, rbac.TokenIdentity(access.AllTenants, name).GetSubjects()...)
			if err := v.Policy().AddToken(txn, core.NewToken(), &pb.StoredToken{Name: name}); err != nil {
				return err
			}
		}
		value, err := proto.Marshal(binding)
		txn.Then = append(txn.Then, record.TxnOp{Type: record.TxnPut, Key: rbac.Key(record.KindBinding, rbac.RegionID, "admin"), Value: value})
		return err
	})
	must.NoError(t, err)
}

func TestInitAndReset(t *testing.T) {
	n := startNode(t)
	if info, err := os.Lstat(filepath.Join(n.dir, Name)); err != nil || info.Mode() != fs.ModeSocket|0o600 {
		t.Fatalf("the socket is %v (%v)", info, err)
	}
	if _, err := Call(t.Context(), n.dir, Request{TTL: -time.Hour, Timeout: time.Minute}); !fault.Is(err, fault.Invalid) || n.policy(t).Initialized() {
		t.Fatalf("a negative lifetime: %v", err)
	}
	first := n.concurrentInit(t)
	if first.Token.Name != "admin" || !n.administers(t, first.Secret) || !n.policy(t).Initialized() {
		t.Fatalf("init created %+v", first.Token)
	}

	second, err := n.call(t, true)
	must.NoError(t, err)
	if second.Token.Name != "admin" || len(second.Revoked) != 1 || second.Revoked[0] != first.Token || n.administers(t, first.Secret) || !n.administers(t, second.Secret) {
		t.Fatalf("reset created %+v and revoked %+v", second.Token, second.Revoked)
	}

	// The token and the binding `admin` remain, but belong to no administrator. Others exceed a batch.
	var names []string
	for i := range revokeBatch + 5 {
		names = append(names, fmt.Sprint("t", i))
	}
	n.addTokens(t, access.AdminRole, names...)
	third, err := n.call(t, true)
	must.NoError(t, err)
	left := n.policy(t).Administrators(10)
	if third.Token.Name != "admin-2" || len(third.Revoked) != len(names) || len(left) != 1 || !n.administers(t, third.Secret) || n.policy(t).Lookup(second.Secret) == nil {
		t.Fatalf("reset created %+v, revoked %d tokens and left %d administrators", third.Token, len(third.Revoked), len(left))
	}
}

// concurrentInit runs several inits at once, of which exactly one must succeed.
func (n *node) concurrentInit(t *testing.T) *Response {
	var calls sync.WaitGroup
	won := make(chan *Response, 8)
	for range cap(won) {
		calls.Go(func() {
			if resp, err := n.call(t, false); err == nil {
				won <- resp
			} else if !fault.Is(err, fault.Exists) || !strings.Contains(err.Error(), "rbac reset") {
				t.Errorf("a losing init: %v", err)
			}
		})
	}
	calls.Wait()
	if len(won) != 1 {
		t.Fatalf("%d inits succeeded", len(won))
	}
	return <-won
}
