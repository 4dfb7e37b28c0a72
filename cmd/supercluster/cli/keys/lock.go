package keys

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"supercluster/agent/launch"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/errtext"
	"supercluster/internal/base/fault"
)

// exitLost is the exit code if the lock was lost. Wrappers such as timeout(1) use it for their own failures.
const exitLost = 125

// locker holds the flags of lock.
type locker struct {
	app                    *cli.App
	ttl, wait, killTimeout time.Duration
	limit                  uint32
	noWait                 bool
	value                  string
}

// LockCommand returns the command that runs a program while it holds a lock.
func LockCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "lock NAME [flags] -- COMMAND [ARG...]", Short: "Run a command while holding a lock",
		Long: `Wait for a lock, run a command, and release the lock when the command has exited. Waiters are served in order.
Signals are passed on to the command. Its environment has SUPERCLUSTER_LOCK_NAME, the fencing token
SUPERCLUSTER_LOCK_TOKEN, and the lease ID SUPERCLUSTER_LOCK_LEASE.

If the lease cannot be renewed, the process group of the command receives TERM and then KILL, both before the lease can
have expired. If the lock is taken away or this process is killed, it receives KILL at once. A command that is paused,
for example with its machine, can still outlive the lock: check the fencing token where the command writes.

The keys under NAME/ belong to the lock. Keep data elsewhere, because etcd clients wait for every key there.
The command does not inherit connection flags such as --server: use a context or environment variables.

The exit code is that of the command, or 128 plus the number of the signal that ended it. It is 5 if the lock was not
acquired because of --no-wait or --wait, 125 if the lock was lost, 126 if the command cannot be executed, and 127 if
it is not found.

` + "`supercluster locks` shows who holds a lock. See docs/guides/locks.md.",
		Example: `  supercluster lock migrations -- ./migrate up
  supercluster lock nightly-report --no-wait -- ./report
  supercluster lock deploys --limit 3 --wait 10m -- ./deploy web
  supercluster lock report -- sh -c 'supercluster kv put results/1 done --fence "report=$SUPERCLUSTER_LOCK_TOKEN"'`,
		Args: lockArgs,
	}
	l, f := &locker{app: a}, cmd.Flags()
	f.DurationVar(&l.ttl, "ttl", 15*time.Second, "TTL of the lease, for which a holder that crashes blocks the others; a number is in seconds")
	f.Lookup("ttl").Value = ttlValue{f.Lookup("ttl").Value}
	f.Uint32Var(&l.limit, "limit", 1, "number of commands that can hold the lock together; all must specify the same")
	f.DurationVar(&l.wait, "wait", 0, "give up after waiting this long (default no limit; --timeout does not limit the wait)")
	f.BoolVar(&l.noWait, "no-wait", false, "give up at once if others hold the lock")
	f.StringVar(&l.value, "value", "", "text that others see with this contender, which can be empty (default HOSTNAME:PID)")
	f.DurationVar(&l.killTimeout, "kill-timeout", 0, "time between TERM and KILL, at most a third of the TTL (default a fifth of the TTL)")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		err := l.complete(cmd)
		if err == nil {
			err = l.run(cmd.Context(), args[0], args[1:])
		}
		if start := (*launch.StartError)(nil); errors.As(err, &start) {
			return cli.ExitCode{Code: start.Code, Err: start.Err}
		}
		return err
	}
	return cmd
}

func lockArgs(cmd *cobra.Command, args []string) error {
	if cmd.ArgsLenAtDash() != 1 || len(args) < 2 {
		return fault.New(fault.Invalid, "%s requires a name, then --, then a command", cmd.CommandPath()).
			WithHint("for example, `supercluster lock migrations -- ./migrate up`; to show locks, use `supercluster locks list`")
	}
	if args[0] == "" {
		return fault.Field("NAME", "is empty")
	}
	return nil
}

// complete checks the flags, and fills in the defaults that depend on others.
func (l *locker) complete(cmd *cobra.Command) error {
	given := cmd.Flags().Changed
	switch {
	case l.ttl < time.Second:
		return fault.Field("--ttl", "must be at least 1s")
	case l.limit > 1000:
		return fault.Field("--limit", "must be at most 1000")
	case l.noWait && given("wait"):
		return fault.Field("--wait", "cannot be combined with --no-wait")
	case l.killTimeout > l.ttl/3:
		return fault.Field("--kill-timeout", "must be at most a third of --ttl, because the command must be gone before the lease can expire")
	}
	if l.noWait = l.noWait || given("wait") && l.wait == 0; !given("kill-timeout") {
		l.killTimeout = l.ttl / 5
	}
	if !given("value") {
		host, _ := os.Hostname() // the process ID is useful without it
		l.value = fmt.Sprintf("%s:%d", host, os.Getpid())
	}
	if cli.FlagIsSet(cmd, "output") {
		l.app.Remark("warning: --output has no effect on `%s`", cmd.CommandPath())
	}
	return nil
}

func (l *locker) run(ctx context.Context, name string, args []string) error {
	if err := launch.Find(args[0]); err != nil { // before a wait that may be long
		return err
	}
	report := func(err error) {
		if !errors.Is(err, client.ErrLost) { // a waiter joins the queue again, and a holder exits with the error
			l.app.Remark("warning: %s", errtext.Of(err))
		}
	}
	return l.app.Subscribing("", report).Connect(func(c *cli.Client) error {
		lock, err := l.acquire(ctx, c.Conn, name)
		if err != nil {
			return err
		}
		defer l.release(ctx, lock)
		command := launch.Leased{Args: args, Env: environment(lock), Lease: lock.Lease(), Margin: l.ttl / 10, KillTimeout: l.killTimeout}
		code, err := command.Run(ctx)
		if lost := (*launch.LostError)(nil); errors.As(err, &lost) {
			return cli.ExitCode{Code: exitLost, Err: fault.New(fault.Conflict, "the command was stopped: %s", lossText(lost.Err))}
		}
		if err != nil || code == 0 {
			return err
		}
		return cli.ExitCode{Code: code}
	})
}

func (l *locker) acquire(ctx context.Context, c *client.Client, name string) (*client.Lock, error) {
	options := []client.LockOption{client.LockTTL(l.ttl), client.Permits(int(l.limit)), client.LockValue([]byte(l.value))}
	if l.noWait {
		return c.TryAcquire(ctx, name, options...)
	}
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	tooLong, queued := fault.New(fault.Conflict, "lock %q was not acquired within %s", name, l.wait), false
	// --wait starts in the queue, so that a short one does not fail on a free lock.
	timer := time.AfterFunc(l.wait+l.app.Flags.Timeout, func() { giveUp(tooLong) })
	defer timer.Stop()
	if l.wait == 0 {
		timer.Stop()
	}
	lock, err := c.Acquire(ctx, name, append(options, client.OnWait(func(state *pb.Lock) {
		if queued {
			return
		}
		if queued = true; l.wait > 0 {
			timer.Reset(l.wait)
		}
		l.app.Remark("waiting for lock %q, which is held by %s", name, holdersText(state))
	}))...)
	switch {
	case err == nil || !errors.Is(context.Cause(ctx), tooLong):
		return lock, err
	case queued:
		return nil, tooLong
	default:
		return nil, fault.New(fault.Deadline, "cannot join the queue of lock %q: %s did not respond in time", name, c.Server())
	}
}

func holdersText(state *pb.Lock) string {
	switch all := state.GetHolders(); {
	case len(all) != 1:
		return cli.CountText(len(all), "lease")
	case len(all[0].GetValue()) == 0:
		return "lease " + leaseText(all[0].GetLease())
	default:
		return fmt.Sprintf("lease %s (%s)", leaseText(all[0].GetLease()), all[0].GetValue())
	}
}

// lossText omits the details of the last keep-alive if no server could answer it.
func lossText(err error) string {
	if fault.Is(err, fault.Unavailable) {
		return briefly(err)
	}
	return errtext.Of(err)
}

// briefly returns the message of an error without its hint, which assumes a call that the user can repeat.
func briefly(err error) string {
	if e, ok := fault.As(err); ok {
		return e.Message
	}
	return errtext.Of(err)
}

// release tries until the lease may have expired anyway.
func (l *locker) release(ctx context.Context, lock *client.Lock) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), max(time.Until(lock.Lease().Expiry()), time.Second))
	defer cancel()
	if err := lock.Release(ctx); err != nil {
		l.app.Remark("warning: lock %q may stay held until its lease expires: %s", lock.Name(), briefly(err))
	}
}

// environment returns that of this process, with the variables of a lock instead of those of an outer one.
func environment(lock *client.Lock) []string {
	env := os.Environ()
	for _, v := range [][2]string{
		{"SUPERCLUSTER_LOCK_NAME=", lock.Name()},
		{"SUPERCLUSTER_LOCK_TOKEN=", number(lock.Token())},
		{"SUPERCLUSTER_LOCK_LEASE=", leaseText(lock.Lease().ID())},
	} {
		env = append(slices.DeleteFunc(env, func(pair string) bool { return strings.HasPrefix(pair, v[0]) }), v[0]+v[1])
	}
	return env
}
