package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/metadata"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/retry"
	"supercluster/registry/access"
)

// pollEvery is how often --watch asks for what has no events.
const pollEvery = time.Second

// View reads and prints the result of a get or list command. It returns the response header, or
// nil if the records have no watch events.
type View func(ctx context.Context, c *Client) (*pb.ReadHeader, error)

// WatchFlag adds --watch to a command.
func WatchFlag(cmd *cobra.Command) *bool {
	return cmd.Flags().BoolP("watch", "w", false, "print again after every change, until interrupted")
}

// Show runs a view once. With watch, it runs the view again whenever a record of the kind and with
// the name prefix changes.
func (a *App) Show(cmd *cobra.Command, watch bool, kind pb.Kind, prefix string, v View) error {
	return a.show(cmd, watch, &pb.WatchRequest{Kind: kind, Prefix: prefix}, v, kind == pb.Kind_KIND_UNSPECIFIED)
}

// ShowAllNamespaces is Show for a view of any kinds in all namespaces of the tenant.
func (a *App) ShowAllNamespaces(cmd *cobra.Command, watch bool, v View) error {
	return a.show(cmd, watch, &pb.WatchRequest{AllNamespaces: true}, v, true)
}

// AllNamespacesFlag adds --all-namespaces to a command. It overrides the namespace of the context.
func AllNamespacesFlag(cmd *cobra.Command) *bool {
	return cmd.Flags().BoolP("all-namespaces", "A", false, "include every namespace of the tenant")
}

// CheckAllNamespaces rejects --all-namespaces together with --namespace.
func CheckAllNamespaces(cmd *cobra.Command, all bool) error {
	if all && cmd.Flags().Changed("namespace") {
		return fault.Field("--all-namespaces", "cannot be combined with --namespace").WithHint("remove one of them")
	}
	return nil
}

// NamespaceUnless returns the namespace of a request, which is empty if it is for all namespaces.
func (c *Client) NamespaceUnless(all bool) string {
	if all {
		return ""
	}
	return c.Namespace
}

// ShowOne is Show for one record.
func (a *App) ShowOne(cmd *cobra.Command, watch bool, kind pb.Kind, name string, v View) error {
	return a.show(cmd, watch, &pb.WatchRequest{Kind: kind, Prefix: name}, v, true)
}

// ShowStored is Show, or ShowOne if one is true, for a view that shows stored values instead of overrides.
func (a *App) ShowStored(cmd *cobra.Command, watch bool, kind pb.Kind, name string, one bool, v View) error {
	return a.show(cmd, watch, &pb.WatchRequest{Kind: kind, Prefix: name, IgnoreOverrides: true}, v, one || kind == pb.Kind_KIND_UNSPECIFIED)
}

// show implements Show. wider is true if the watch covers more kinds or names than the view shows.
// A caller who is denied such a watch gets the view by polling.
func (a *App) show(cmd *cobra.Command, watch bool, of *pb.WatchRequest, v View, wider bool) error {
	if !watch {
		return a.Call(cmd, func(ctx context.Context, c *Client) error {
			_, err := v(ctx, c)
			return err
		})
	}
	return a.Connect(func(c *Client) error {
		ctx, r, polling := cmd.Context(), a.redrawAtChanges(v), false
		return r.repeat(ctx, c, func(at *pb.ReadHeader, o *Outage) error {
			if polling {
				o.Reset()
				retry.Sleep(ctx, pollEvery/2)
				return nil
			}
			err := r.drawChanges(ctx, c, o, &pb.WatchRequest{
				Tenant: c.Tenant, Namespace: c.NamespaceUnless(of.GetAllNamespaces()), AllNamespaces: of.GetAllNamespaces(),
				Kind: of.GetKind(), Prefix: of.GetPrefix(), IgnoreOverrides: of.GetIgnoreOverrides() || strings.EqualFold(a.Flags.level, "home"),
				FromRevision: at.GetRevision() + 1, FromIncarnation: at.GetIncarnation(),
			})
			if polling = wider && fault.Is(err, fault.Denied); polling {
				return nil // the next drawing fails if the view is denied as well
			}
			return err
		})
	})
}

// drawChanges draws the view after each event of a watch, until the stream ends.
func (r *redraw) drawChanges(ctx context.Context, c *Client, o *Outage, request *pb.WatchRequest) error {
	if r.app.readsAway() {
		request.FromRevision, request.FromIncarnation = 0, 0 // the answer may have the revision of another region
	}
	region := c.answering.get()
	err := c.Conn.WatchFederated(ctx, request, &region, func(metadata.MD) error {
		if o.Reset(); request.GetFromRevision() == 0 {
			return r.catchUp(ctx, c, 0)
		}
		return nil
	}, func(w *pb.WatchResponse) error {
		switch {
		case len(w.GetEvents()) == 0:
			return nil
		case r.app.readsAway():
			return r.catchUp(ctx, c, 0)
		}
		return r.catchUp(ctx, c, w.GetRevision())
	})
	if errors.Is(err, client.ErrRegionChanged) {
		return nil // the caller draws the view again
	}
	return err
}

// readsAway reports whether another region may answer the reads of this command.
func (a *App) readsAway() bool {
	return !a.Flags.noForward && (strings.EqualFold(a.Flags.level, "home") || a.Flags.MaxAge != 0)
}

// Poll is like Show for data without watch events: with watch, it calls show every second.
func (a *App) Poll(cmd *cobra.Command, watch bool, show func(context.Context, *Client) error) error {
	v := func(ctx context.Context, c *Client) (*pb.ReadHeader, error) { return nil, show(ctx, c) }
	if !watch {
		return a.Show(cmd, false, 0, "", v)
	}
	return a.Connect(func(c *Client) error {
		r := &redraw{app: a, view: v}
		return r.repeat(cmd.Context(), c, func(_ *pb.ReadHeader, o *Outage) error {
			o.Reset()
			retry.Sleep(cmd.Context(), pollEvery)
			return nil
		})
	})
}

// PollCommand completes a command without arguments: it adds --watch, and runs show with Poll.
func (a *App) PollCommand(cmd *cobra.Command, show func(context.Context, *Client) error) *cobra.Command {
	watch := WatchFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return a.Poll(cmd, *watch, show) }
	return cmd
}

// repeat draws the view and calls between, again and again until ctx ends. After the first success
// it outlasts servers that are away, history that is gone and the deletion of what is shown.
func (r *redraw) repeat(ctx context.Context, c *Client, between func(*pb.ReadHeader, *Outage) error) error {
	o := r.app.NewOutage(c)
	for ctx.Err() == nil {
		at, err := r.draw(ctx, c)
		if err == nil {
			err = between(at, o)
		}
		switch kind := fault.KindOf(err); {
		case err == nil || ctx.Err() != nil:
			continue
		case !r.drawn:
			return err
		case kind == fault.NotFound:
			r.gone = true
		case kind != fault.Compacted && kind != fault.FutureRevision && !client.Temporary(err):
			return err
		}
		if err := o.Wait(ctx, err); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// redraw prints a view again when it looks different.
type redraw struct {
	app  *App
	view View
	// ageless: other ages alone do not look different. A view that is drawn at changes would be shown for changes of anything else.
	ageless bool
	drawn   bool
	// gone: what is shown was deleted since it was drawn.
	gone bool
	last []byte
}

// redrawAtChanges makes the redraw of a view that is drawn when a record changed. A table may be a value as it is.
func (a *App) redrawAtChanges(v View) *redraw {
	return &redraw{app: a, view: v, ageless: a.Flags.Output != OutputTable}
}

// agesShown are the ages in an answer in JSON or YAML.
var agesShown = regexp.MustCompile(`"?age"?: "?[0-9.]+s"?`)

// catchUp draws until the answer shows a revision: an event may arrive before the view that lists are answered
// from, and another server may be behind.
func (r *redraw) catchUp(ctx context.Context, c *Client, want uint64) error {
	backoff := retry.Backoff{First: 5 * time.Millisecond, Max: pollEvery}
	for region := c.answering.get(); ; {
		got, err := r.draw(ctx, c)
		if err == nil && c.answering.get() != region {
			return client.ErrRegionChanged
		}
		if err != nil || got.GetRevision() >= want {
			return err
		}
		if !retry.Sleep(ctx, backoff.Next()) {
			return ctx.Err()
		}
	}
}

func (r *redraw) draw(ctx context.Context, c *Client) (*pb.ReadHeader, error) {
	ctx, cancel := context.WithTimeout(ctx, r.app.Flags.Timeout)
	defer cancel()
	out, errOut := r.app.Out, r.app.Err
	var now, remarks bytes.Buffer
	r.app.Out, r.app.Err = &now, &remarks
	at, err := r.view(ctx, c)
	r.app.Out, r.app.Err = out, errOut
	look := now.Bytes()
	if r.ageless {
		look = agesShown.ReplaceAll(look, nil)
	}
	if err != nil || r.drawn && !r.gone && bytes.Equal(look, r.last) {
		return at, err
	}
	text := now.Bytes()
	if r.drawn {
		text = append([]byte(r.separator()), text...)
	}
	r.drawn, r.gone, r.last = true, false, bytes.Clone(look)
	_, err = out.Write(text)
	_, _ = remarks.WriteTo(errOut)
	return at, WriteError(err)
}

// separator is what stands between two drawings.
func (r *redraw) separator() string {
	switch {
	case r.app.Flags.Output == outputYAML:
		return "---\n"
	case r.app.Flags.Output == outputJSON:
		return ""
	case r.app.terminal:
		return "\x1b[H\x1b[2J"
	default:
		return "\n"
	}
}

// WatchCommand returns a command that prints the events of some kinds as they happen. match
// compares the name in an event with the argument of the command.
func (a *App) WatchCommand(use, short, example string, kinds []pb.Kind, match func(name, arg string) bool) *cobra.Command {
	cmd := &cobra.Command{Use: use, Short: short, Example: example, Args: Args(0, 1)}
	from := cmd.Flags().Uint64("from-revision", 0, "first revision to show; 0 starts after the latest")
	incarnation := cmd.Flags().Uint64("from-incarnation", 0, "region incarnation that --from-revision belongs to, from the last event or response; 0 skips the check")
	progress := cmd.Flags().Bool("progress", false, "also show progress events, which report the watch's position in this region and each other region")
	all := AllNamespacesFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := CheckAllNamespaces(cmd, *all); err != nil {
			return err
		}
		arg := strings.Join(args, "")
		wanted := func(e *pb.Event) bool {
			return slices.Contains(kinds, e.GetKind()) && (arg == "" || match(e.GetName(), arg))
		}
		return a.Connect(func(c *Client) error {
			request := &pb.WatchRequest{
				Tenant: c.Tenant, Namespace: c.NamespaceUnless(*all), AllNamespaces: *all, Prefix: arg, FromRevision: *from, FromIncarnation: *incarnation,
			}
			if len(kinds) == 1 {
				request.Kind = kinds[0]
			}
			check := func() {
				if arg != "" && !*all && slices.Contains(kinds, pb.Kind_KIND_SERVICE) {
					a.warnNoService(cmd.Context(), c, arg)
				}
			}
			return a.follow(cmd.Context(), c, request, check, func(w *pb.WatchResponse) error {
				return a.printEvents(w, wanted, *progress, *all)
			})
		})
	}
	return cmd
}

// warnNoService warns of a watch for a service that does not exist. It may be registered later.
func (a *App) warnNoService(ctx context.Context, c *Client, name string) {
	ctx, cancel := context.WithTimeout(ctx, ConnectTimeout)
	defer cancel()
	service, _, _ := strings.Cut(name, "/")
	if !c.May(ctx, access.VerbGet, "service", c.Tenant, c.Namespace, service) {
		return
	}
	_, err := c.Registry.GetService(ctx, &pb.GetServiceRequest{Tenant: c.Tenant, Namespace: c.Namespace, Name: service, PageSize: 1})
	if fault.Is(err, fault.NotFound) {
		a.Remark("warning: service %q does not exist yet; its changes are shown once it is registered", service)
	}
}

func (a *App) printEvents(w *pb.WatchResponse, wanted func(*pb.Event) bool, progress, namespaces bool) error {
	w.Events = slices.DeleteFunc(w.Events, func(e *pb.Event) bool { return !wanted(e) })
	events := w.Events
	if len(events) == 0 && (!progress || !w.GetProgress()) {
		return nil
	}
	if a.Flags.Output != OutputTable {
		return a.PrintLine(w)
	}
	for _, e := range events {
		name := e.GetName()
		if namespaces {
			name = fmt.Sprintf("%-12s  %s", e.GetNamespace(), name)
		}
		detail := eventDetail(e)
		if until := e.GetSource().GetOverrideExpires(); until != nil {
			detail += ", override until " + TimeText(until)
		}
		_, err := fmt.Fprintln(a.Out, lines("%d  %-6s  %-12s  %s%s", w.GetRevision(), eventText(e), kindText(e.GetKind()), name, detail))
		if err != nil {
			return WriteError(err)
		}
	}
	if len(events) == 0 {
		_, err := fmt.Fprintf(a.Out, "%d  progress%s\n", w.GetRevision(), marksText(w.GetSources()))
		return WriteError(err)
	}
	return nil
}

// marksText says how far a watch has come with other regions, and how old that is.
func marksText(all []*pb.SourcePosition) string {
	var b strings.Builder
	for _, s := range all {
		at := "?"
		if s.GetRevision() > 0 {
			at = strconv.FormatUint(s.GetRevision(), 10)
		}
		fmt.Fprintf(&b, "  %s@%s %s", s.GetRegion(), at, AgeText(s.GetAge()))
	}
	return b.String()
}

func eventText(e *pb.Event) string {
	if e.GetType() == pb.Event_TYPE_DELETE {
		return "delete"
	}
	return "put"
}

// eventDetail is what of a value stands in a line.
func eventDetail(e *pb.Event) string {
	switch v := e.GetValue().(type) {
	case *pb.Event_Instance:
		return fmt.Sprintf("  %s:%d", v.Instance.GetAddress(), v.Instance.GetPort())
	case *pb.Event_CheckStatus:
		return fmt.Sprintf("  %s  %s", HealthText(v.CheckStatus.GetHealth()), v.CheckStatus.GetOutput())
	case *pb.Event_Route:
		return "  to " + v.Route.GetService()
	case *pb.Event_Config:
		return fmt.Sprintf("  %s, %d bytes", FormatText(v.Config.GetFormat()), len(v.Config.GetValue()))
	case *pb.Event_Summary:
		return fmt.Sprintf("  %s: %s", e.GetMeta().GetRegion(), capacityText(v.Summary))
	default:
		return ""
	}
}

// capacityText says how many instances serve, of all zones together.
func capacityText(c *pb.CapacitySummary) string {
	var instances, serving uint32
	for _, z := range c.GetZones() {
		instances, serving = instances+z.GetInstances(), serving+z.GetServing()
	}
	return fmt.Sprintf("%d of %d serving", serving, instances)
}
