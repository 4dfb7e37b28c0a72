//go:build integration

package region

import (
	"context"
	"errors"
	"net"
	"sync"
	"testing"
	"time"

	"supercluster/region/record"
	"supercluster/region/roster"
	"supercluster/test/testutil/testio"
	"supercluster/test/testutil/wait"
)

// A new replica needs time to start, however long the leader has been in office.
func TestGroup_SilenceCountsFromAdmission(t *testing.T) {
	const replaceAfter = 2 * time.Second
	listener := testio.Listen(t)
	r, err := New(Config{
		Region: "group", ID: [16]byte{1}, Node: "n1@a", Members: map[string]string{"n1@a": listener.Addr().String()},
		DataDir: t.TempDir(), Listener: listener, Bootstrap: true, ElectionTimeout: time.Second,
		Group: &GroupConfig{
			Zones:     func() roster.Zones { return roster.Zones{All: []string{"a", "b"}} },
			Preferred: func() string { return "" }, ReplaceAfter: replaceAfter,
			Dial: func(context.Context, string, string) (net.Conn, error) { return nil, errors.New("it has not started") },
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		if err := r.Run(t.Context()); err != nil {
			t.Error(err)
		}
	})
	wait.For(t, 20*time.Second, "the group", func() bool { return r.Status().FeatureLevel == record.FeatureLevel })
	for _, name := range []string{"n1@b", "n2@b"} { // the second meets a leader that is older than replaceAfter
		began := time.Now()
		join := &joinRequest{Node: name, Address: listener.Addr().String(), Claim: name, Level: record.FeatureLevel}
		if _, err := r.members.request(t.Context(), change{Join: join}); err != nil {
			t.Fatal(err)
		}
		wait.For(t, time.Minute, "the removal of "+name, func() bool { return r.parts.Load().folder.Roster().Named(name) == nil })
		if took := time.Since(began); took < replaceAfter {
			t.Errorf("%s was removed after %v", name, took)
		}
	}
}
