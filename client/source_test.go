package client_test

import (
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"supercluster/client"
	"supercluster/test/testutil/wait"
)

func TestStream_SourceAge(t *testing.T) {
	f := setup(t)
	f = f.another(t, servers(f.server.Address, down))
	report := func(ms uint64) {
		f.server.SourceAgeMS.Store(proto.Uint64(ms))
		f.Put("unrelated", "1")
	}
	report(3_600_000)
	h := watch[int](t, f, "n", client.Default(0))
	old := func() bool { return h.Status().Age >= time.Hour }
	equal(t, old(), true)
	var (
		values   recorder[int]
		statuses recorder[client.Status]
	)
	h.OnChange(values.add)
	h.OnStatus(statuses.add)
	f.awaitStream(t, 1)
	report(0)
	awaitValue(t, old, false)
	report(3_600_000)
	awaitValue(t, old, true)

	f.server.SourceAgeMS.Store(nil)
	f.Put("n", "1")
	wait.For(t, time.Minute, "the callbacks", func() bool { return values.last() == 1 && statuses.last().Exists })
	if !old() || !h.Status().Connected || len(values.all()) != 1 || len(statuses.all()) != 1 {
		t.Errorf("status %+v after the values %v and the statuses %+v", h.Status(), values.all(), statuses.all())
	}
	f.Break() // the next stream does not mention the source
	awaitValue(t, old, false)
}
