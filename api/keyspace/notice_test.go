//go:build integration

package keyspace

import (
	"testing"

	"supercluster/region/record"
)

func TestNotice_FiresOnlyForItsRecords(t *testing.T) {
	t.Parallel()
	n, ctx := startNodes(t, 1)[0], within(t)
	key, tree := must(n.all.Notice(ctx, record.KindKV, One("a"))), must(n.all.Notice(ctx, record.KindKV, Prefix("a/")))
	sessions := must(n.all.Notice(ctx, record.KindSession, Span{}))
	n.do(t, put("ab", ""), put("b", ""))
	n.do(t, put("a/1", ""))
	select {
	case <-tree.Changed():
	case <-ctx.Done():
		t.Fatal("the notice of the prefix did not fire")
	}
	if watching, _ := n.hub.count(); watching != 3 || len(key.Changed()) > 0 || len(sessions.Changed()) > 0 {
		t.Errorf("%d notices; that of the key fired %d times, and that of sessions %d", watching, len(key.Changed()), len(sessions.Changed()))
	}
	for _, notice := range []*Notice{key, tree, sessions} {
		notice.Close()
	}
	if watching, _ := n.hub.count(); watching != 0 {
		t.Errorf("%d notices are left", watching)
	}
}
