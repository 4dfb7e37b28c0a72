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

const replaceAfter = 2 * time.Second

// foundGroup runs the first replica of a group, in zone a. No other replica ever starts.
func foundGroup(t *testing.T, regionLevel func() uint32, zones ...string) *Region {
	listener := testio.Listen(t)
	r, err := New(Config{
		Region: "group", ID: [16]byte{1}, Node: "n1@a", Members: map[string]string{"n1@a": listener.Addr().String()},
		DataDir: t.TempDir(), Listener: listener, Bootstrap: true, ElectionTimeout: time.Second,
		Group: &GroupConfig{
			Zones: func() roster.Zones { return roster.Zones{All: zones} }, RegionLevel: regionLevel,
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
	wait.For(t, 20*time.Second, "the group", func() bool { return r.Status().FeatureLevel >= before })
	return r
}

// A region on the previous release must be able to join, and one whose upgrade is not finished to roll back.
func TestGroup_LevelWaitsForItsRegions(t *testing.T) {
	for name, c := range map[string]struct {
		zones         []string
		region, group uint32
	}{
		"all are there":     {[]string{"a"}, after, after},
		"one has to join":   {[]string{"a", "b"}, after, before},
		"its own is behind": {[]string{"a"}, before, before},
	} {
		r := foundGroup(t, func() uint32 { return c.region }, c.zones...)
		(&raising{r: r, p: r.parts.Load()}).step(t.Context())
		if got := r.Status().FeatureLevel; got != c.group {
			t.Errorf("%s: the group has level %d, want %d", name, got, c.group)
		}
	}
}

// A new replica needs time to start, however long the leader has been in office.
func TestGroup_SilenceCountsFromAdmission(t *testing.T) {
	r := foundGroup(t, nil, "a", "b")
	for _, name := range []string{"n1@b", "n2@b"} { // the second meets a leader that is older than replaceAfter
		began := time.Now()
		join := &joinRequest{Node: name, Address: r.cfg.Members["n1@a"], Claim: name, Level: record.FeatureLevel}
		if _, err := r.members.request(t.Context(), change{Join: join}); err != nil {
			t.Fatal(err)
		}
		wait.For(t, time.Minute, "the removal of "+name, func() bool { return r.parts.Load().folder.Roster().Named(name) == nil })
		if took := time.Since(began); took < replaceAfter {
			t.Errorf("%s was removed after %v", name, took)
		}
	}
}
