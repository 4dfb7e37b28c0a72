package keys

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
)

// LocksCommand returns the `locks` command. It is separate from `lock`, whose argument can be any name.
func LocksCommand(a *cli.App) *cobra.Command {
	return cli.Group("locks", "Show who holds locks and who waits for them",
		"  supercluster locks list\n  supercluster locks get nightly-report", locksListCommand(a), locksGetCommand(a))
}

func locksListCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{Use: "list [PREFIX]", Short: "List the locks that are held", Example: "  supercluster locks list jobs/", Args: cli.Args(0, 1)}
	watch := cli.WatchFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return a.Poll(cmd, *watch, func(ctx context.Context, c *cli.Client) error {
			request := &pb.ListLocksRequest{Tenant: c.Tenant, Namespace: c.Namespace, Prefix: strings.Join(args, ""), PageSize: cli.PageSize}
			all, _, err := cli.ListAll(ctx, pb.NewLockServiceClient(c.Conn).ListLocks, request, (*pb.ListLocksResponse).GetLocks)
			if err != nil {
				return err
			}
			return cli.PrintList(a, all, func(t *cli.Table) { lockTable(t, all) })
		})
	}
	return cmd
}

// lockTable shows each lock with its oldest holder.
func lockTable(t *cli.Table, all []*pb.Lock) {
	t.Header = []string{"NAME", "HOLDERS", "WAITERS", "TOKEN", "LEASE", "VALUE"}
	for _, l := range all {
		for _, h := range l.GetHolders()[:min(len(l.GetHolders()), 1)] {
			t.Add(l.GetName(), fmt.Sprintf("%d/%d", len(l.GetHolders()), l.GetLimit()), number(uint64(l.GetWaiterCount())),
				tokenText(h), leaseText(h.GetLease()), cli.OrDash(string(h.GetValue())))
			noteSession(t, h.GetLease(), h.GetSession())
		}
	}
}

// tokenText returns the fencing token of a contender. A Consul session has none.
func tokenText(c *pb.Contender) string {
	if c.GetSession() != nil {
		return "-"
	}
	return number(c.GetToken())
}

// noteSession names the Consul session of a lease, if it has one.
func noteSession(t *cli.Table, lease int64, s *pb.LeaseSession) {
	switch {
	case s == nil:
	case s.GetNode() == "":
		t.Note("lease %s is the Consul session %s", leaseText(lease), s.GetId())
	default:
		t.Note("lease %s is the Consul session %s, named %q, on node %q", leaseText(lease), s.GetId(), s.GetName(), s.GetNode())
	}
}

func locksGetCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "get NAME", Short: "Show the holders and waiters of a lock, in order",
		Long:    "Show the holders and waiters of a lock, in order. To take a lock from its holder, use `supercluster lease revoke`.",
		Example: "  supercluster locks get nightly-report\n  supercluster locks get leader --watch -o json", Args: cli.Args(1, 1),
	}
	watch := cli.WatchFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return a.Poll(cmd, *watch, func(ctx context.Context, c *cli.Client) error {
			r, err := pb.NewLockServiceClient(c.Conn).GetLock(ctx, &pb.GetLockRequest{Tenant: c.Tenant, Namespace: c.Namespace, Name: args[0]})
			if err != nil {
				return err
			}
			l, other := r.GetLock(), r.GetSessionLock()
			if len(l.GetHolders()) == 0 && other != nil {
				l, other = other, nil
			}
			return a.Print(l, func(t *cli.Table) {
				if queueTable(t, l); other != nil {
					t.Note("a Consul session holds a separate lock with this name; `supercluster locks list` shows both")
				}
			})
		})
	}
	return cmd
}

func queueTable(t *cli.Table, l *pb.Lock) {
	if len(l.GetHolders()) == 0 {
		t.Note("lock %q is free", l.GetName())
		return
	}
	t.Header = []string{"STATE", "TOKEN", "LEASE", "VALUE"}
	add := func(state string, all []*pb.Contender) {
		for _, c := range all {
			t.Add(state, tokenText(c), leaseText(c.GetLease()), cli.OrDash(string(c.GetValue())))
			noteSession(t, c.GetLease(), c.GetSession())
		}
	}
	add("holding", l.GetHolders())
	add("waiting", l.GetWaiters())
	if more := int(l.GetWaiterCount()) - len(l.GetWaiters()); more > 0 {
		t.Note("and %d more waiting", more)
	}
	if l.GetLimit() > 1 {
		t.Note("the limit is %d holders", l.GetLimit())
	}
}
