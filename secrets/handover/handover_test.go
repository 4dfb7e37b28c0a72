package handover

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"
	"time"

	"go.uber.org/goleak"

	"supercluster/test/testutil/bubble"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// node stays the leader after a transfer, as if it were elected again at once.
type node struct {
	follower, changing bool
	sealed             func(second int) bool
	peers              []string
	err                error

	start    time.Time
	attempts []int
}

func (n *node) second() int                            { return int(time.Since(n.start) / time.Second) }
func (n *node) Leads() (bool, <-chan struct{})         { return !n.follower, nil }
func (n *node) LocksData() bool                        { return n.sealed(n.second()) }
func (n *node) UnsealedPeers(context.Context) []string { return n.peers }

func (n *node) TransferLeadership(context.Context, []string) (bool, error) {
	if n.changing && n.second() < 10 {
		return false, nil
	}
	n.attempts = append(n.attempts, n.second())
	return true, n.err
}

func TestRun(t *testing.T) {
	always, peers := func(int) bool { return true }, []string{"n2"}
	for name, c := range map[string]struct {
		node node
		want []int
	}{
		"sealed leader":     {node{sealed: always, peers: peers}, []int{6, 42}},
		"failing transfer":  {node{sealed: always, peers: peers, err: errors.New("refused")}, []int{6, 42}},
		"membership change": {node{sealed: always, peers: peers, changing: true}, []int{12, 48}},
		"follower":          {node{sealed: always, peers: peers, follower: true}, nil},
		"all sealed":        {node{sealed: always}, nil},
		"briefly sealed":    {node{sealed: func(s int) bool { return s%5 != 0 }, peers: peers}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				n := &c.node
				n.start = time.Now()
				if err := Run(ctx, n, n, slog.New(slog.DiscardHandler)); err != nil || !slices.Equal(n.attempts, c.want) {
					t.Errorf("attempts at seconds %v, want %v; error: %v", n.attempts, c.want, err)
				}
			})
		})
	}
}
