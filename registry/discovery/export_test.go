//go:build integration

package discovery

import (
	"fmt"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/test/testutil/wait"
)

func (n *node) memoCount() int {
	memos, err := n.runner.loadMemos(n.Context())
	n.check(err)
	return len(memos)
}

func TestUnregister_SendsNoNewSecretToTheOldSource(t *testing.T) {
	n := newNode(t)
	s := n.source("old")
	setToken := func(token string) {
		n.token.Store(token)
		n.putResource(registry.ResourceOf(record.KindSecret, &pb.Secret{Name: "token", Description: token}))
	}
	const spec = `consul {address: %q register: "web" token_secret: "token"}`
	registered := func(address, token string) {
		t.Helper()
		wait.For(n, 30*time.Second, "a registration at "+address, func() bool { return s.tokenAt(address) == token })
	}
	setToken("first")
	n.put("old", fmt.Sprintf(spec, "http://a.invalid"))
	registered("http://a.invalid", "first")

	n.stop()
	n.put("old", fmt.Sprintf(spec, "http://b.invalid"))
	setToken("second")
	n.start()
	registered("http://b.invalid", "second")

	s.setDown(true)
	n.delete("old")
	n.stop()
	setToken("third")
	s.setDown(false)
	n.start()
	wait.For(n, 30*time.Second, "the memo to be deleted", func() bool { return n.memoCount() == 0 })
	if a, b := s.tokenAt("http://a.invalid"), s.tokenAt("http://b.invalid"); a != "first" || b != "second" {
		t.Errorf("the previous sources have received the tokens %q and %q", a, b)
	}
}

func TestUnregister_DeletedResourcesAreLimited(t *testing.T) {
	n := newNode(t)
	for i := range maxDeleted + 3 {
		name := fmt.Sprint("d", i)
		n.source(name).setDown(true)
		n.put(name, `consul {register: "web"}`)
		wait.For(n, 30*time.Second, "an attempt to register", func() bool {
			w := n.runner.term.Load().worker(refTo(home, name))
			return w != nil && w.exporter.failure.Load() != nil
		})
		n.delete(name)
	}
	wait.For(n, 30*time.Second, "the surplus to be abandoned", func() bool {
		return len(n.runner.term.Load().allWorkers()) <= maxDeleted && n.memoCount() <= maxDeleted
	})
}
