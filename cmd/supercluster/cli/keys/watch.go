package keys

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
)

// silence is how long a stream may be without a message. An idle one reports its progress every 5 to 10 seconds.
const silence = 30 * time.Second

// watch follows the changes of a range across the failures of servers.
type watch struct {
	app      *cli.App
	keys     *rangeFlags
	request  *pb.WatchKeysRequest
	progress bool
	history  string
	running  bool
}

func watchCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "watch [KEY]", Short: "Print the changes of a key, of a range, or of all keys",
		Long: `Print the changes of a key, of a range, or of all keys, in order and until interrupted. If a server fails, the watch
continues on the next one, without gaps or duplicates.`,
		Example: "  supercluster kv watch jobs/ --prefix\n  supercluster kv watch jobs/1 --from-revision 100 --previous -o json",
		Args:    cli.Args(0, 1),
	}
	w, f := &watch{app: a, keys: addRangeFlags(cmd).withPrefix(cmd), request: &pb.WatchKeysRequest{}}, cmd.Flags()
	f.Uint64Var(&w.request.FromRevision, "from-revision", 0, "first revision to show; 0 starts after the latest")
	f.BoolVar(&w.request.Previous, "previous", false, "also show the previous value")
	f.BoolVar(&w.progress, "progress", false, "also show the position of the watch when it starts and while there are no changes")
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		w.keys.prefix = w.keys.prefix || len(args) == 0 && !w.keys.bounded()
		if w.request.Range, err = w.keys.selected(strings.Join(args, "")); err != nil {
			return err
		}
		return a.Connect(func(c *cli.Client) error { return w.follow(cmd.Context(), c) })
	}
	return cmd
}

func (w *watch) follow(ctx context.Context, c *cli.Client) error {
	w.request.Tenant, w.request.Namespace = c.Tenant, c.Namespace
	outage := w.app.NewOutage(c)
	for tried := 1; ; tried++ {
		err := w.stream(ctx, c, outage)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if !client.Temporary(err) || !w.running && tried >= c.ServerCount {
			return err
		}
		if err := outage.Wait(ctx, err); err != nil {
			return err
		}
	}
}

// stream prints the changes that one server sends, and moves the start of the request past them.
func (w *watch) stream(ctx context.Context, c *cli.Client, outage *cli.Outage) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	idle := time.AfterFunc(w.app.Flags.Timeout, cancel)
	defer idle.Stop()
	s, err := pb.NewKVServiceClient(c.Conn).WatchKeys(ctx, w.request)
	var events []*pb.KeyEvent // a very large revision has several messages, and is printed only once it is complete
	for err == nil {
		var m *pb.WatchKeysResponse
		if m, err = s.Recv(); err != nil {
			err = c.Conn.StreamError(err)
			break
		}
		idle.Stop()
		header, _ := s.Header() // it precedes every message
		if err := cli.SameHistory(&w.history, header); err != nil {
			return err
		}
		outage.Reset()
		w.running, events = true, append(events, m.GetEvents()...)
		events, err = w.print(m.GetRevision(), events)
		idle.Reset(silence)
	}
	if ctx.Err() != nil {
		return fault.New(fault.Unavailable, "%s is not responding", c.Conn.Server())
	}
	return err
}

// print prints the events up to a revision, and returns the others.
func (w *watch) print(revision uint64, events []*pb.KeyEvent) (rest []*pb.KeyEvent, err error) {
	n := 0
	for n < len(events) && events[n].GetKv().GetModifyRevision() <= revision {
		n++
	}
	if revision == 0 {
		return events, nil
	}
	w.request.FromRevision = max(w.request.GetFromRevision(), revision+1)
	switch {
	case n == 0 && !w.progress:
	case w.app.Flags.Output != cli.OutputTable:
		err = w.app.PrintLine(&pb.WatchKeysResponse{Revision: revision, Events: events[:n]})
	case n == 0:
		err = w.app.PrintText(fmt.Appendf(nil, "%d  progress\n", revision))
	default:
		for i := 0; i < n && err == nil; i++ {
			err = w.app.PrintText([]byte(w.line(events[i]) + "\n"))
		}
	}
	return append([]*pb.KeyEvent(nil), events[n:]...), err
}

func (w *watch) line(e *pb.KeyEvent) string {
	kv := e.GetKv()
	line := fmt.Sprintf("%d  delete  %s", kv.GetModifyRevision(), w.keys.show(kv.GetKey()))
	if e.GetType() == pb.Event_TYPE_PUT {
		line = fmt.Sprintf("%d  put     %s  %s", kv.GetModifyRevision(), w.keys.show(kv.GetKey()), w.keys.show(kv.GetValue()))
	}
	if e.GetPrevious() != nil {
		line += "  (was " + w.keys.show(e.GetPrevious().GetValue()) + ")"
	}
	return line
}
