package auditing

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
)

const (
	pageSize = 1000
	maxLimit = 100_000
	// followBacklog is the number of existing entries that --follow shows by default.
	followBacklog = 100
	followEvery   = 200 * time.Millisecond
)

func listCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "list [DIR]", Short: "List who did what, merged from all nodes, oldest first",
		Long: `List the entries of the audit log, merged from all nodes, oldest first. A node that is unavailable is named in a warning.

A region-wide administrator sees all tenants unless -t or SUPERCLUSTER_TENANT is given. The administrator of a tenant sees that tenant's entries.
With --follow, -o json prints one object per line instead of an array.
With DIR, list an audit directory, a data directory or a copy of one, without a server and without verifying it.`,
		Example: `  supercluster audit list --since 1h
  supercluster audit list --actor token:ci --verb delete
  supercluster audit list -t shop --kind config --name 'web/*' --limit 20
  supercluster audit list --denied --follow -o json`,
		Args: cli.Args(0, 1),
	}
	l, f := &lister{app: a, req: &pb.ListAuditEntriesRequest{}}, cmd.Flags()
	f.StringVar(&l.req.Actor, "actor", "", "show only this caller, such as token:ci, or the token with this accessor")
	f.StringVar(&l.req.Verb, "verb", "", "show only this verb, such as put, delete or login")
	f.StringVar(&l.req.Kind, "kind", "", "show only this kind, such as config or token")
	f.StringVar(&l.req.Name, "name", "", "show only resources with this name, or with a prefix that ends in *")
	f.StringVar(&l.req.Method, "method", "", "show only calls of this API method, such as PutConfig")
	f.StringVar(&l.req.RequestId, "call", "", "show only the call with this request ID, as reported in errors and logs")
	f.BoolVar(&l.req.Denied, "denied", false, "show only denials and failed authentications")
	f.StringVar(&l.req.Node, "node", "", "show only the entries of this node")
	since := f.String("since", "", "earliest time to show: "+timeForms)
	until := f.String("until", "", "latest time to show, in the same forms as --since")
	f.IntVar(&l.limit, "limit", 0, "show only the newest N entries, up to 100000 (default: all, or 100 with --follow and no --since)")
	f.BoolVarP(&l.follow, "follow", "f", false, "keep printing new entries until interrupted")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := l.readFlags(cmd, *since, *until); err != nil {
			return err
		}
		if len(args) == 1 {
			return l.listDir(cmd, args[0])
		}
		return a.Connect(func(c *cli.Client) error {
			if l.client, l.req.FallbackTenant = c, c.Tenant; cli.FlagIsSet(cmd, "tenant") || a.Getenv("SUPERCLUSTER_TENANT") != "" {
				l.req.Tenant = c.Tenant
			}
			if cli.FlagIsSet(cmd, "namespace") {
				l.req.Namespace = c.Namespace
			}
			return l.run(cmd.Context())
		})
	}
	return cmd
}

// lister fetches and prints the pages of one `audit list`.
type lister struct {
	app    *cli.App
	client *cli.Client
	req    *pb.ListAuditEntriesRequest
	limit  int
	follow bool

	// knownMethod is set if --method names a method of the API.
	knownMethod bool

	out printer
	// warned has the nodes whose current warning was printed.
	warned map[string]bool
	// outage is set once --follow has reached a server, after which it retries without limit.
	outage *cli.Outage
}

func (l *lister) readFlags(cmd *cobra.Command, since, until string) error {
	switch {
	case l.limit < 0 || l.limit > maxLimit:
		return fault.Field("--limit", "must be between 0 and %d", maxLimit).WithHint("omit it to list all entries")
	case l.follow && until != "":
		return fault.Field("--until", "cannot be combined with --follow")
	case l.follow && since == "" && !cli.FlagIsSet(cmd, "limit"):
		l.limit = followBacklog
	}
	if l.req.GetKind() != "" {
		l.req.Kind = cli.KindName(l.req.GetKind())
	}
	l.req.Method, l.knownMethod = methodName(l.req.GetMethod())
	var sinceErr, untilErr error
	l.req.Since, sinceErr = parseTime("--since", since, time.Now())
	l.req.Until, untilErr = parseTime("--until", until, time.Now())
	l.out = printer{app: l.app, stream: l.follow}
	return cmp.Or(sinceErr, untilErr)
}

func (l *lister) run(ctx context.Context) error {
	list := l.printFrom
	if l.limit > 0 {
		list = l.printNewest
	}
	token, err := list(ctx, "")
	if err == nil && l.out.count == 0 {
		l.warnOfFilters(ctx)
	}
	for l.follow && err == nil {
		lifecycle.Sleep(ctx, followEvery)
		token, err = l.printFrom(ctx, token)
	}
	if err != nil {
		return err
	}
	return l.out.close()
}

// printFrom prints all pages from a token, and returns the token of later entries.
func (l *lister) printFrom(ctx context.Context, token string) (follow string, err error) {
	l.req.NewestFirst, l.req.PageSize = false, pageSize
	for {
		page, err := l.fetch(ctx, token)
		if err == nil {
			err = l.out.print(page.GetEntries())
		}
		if token = page.GetNextPageToken(); err != nil || token == "" {
			return page.GetFollowToken(), err
		}
	}
}

// printNewest prints the newest entries, and returns the token of later entries.
func (l *lister) printNewest(ctx context.Context, token string) (follow string, err error) {
	var entries []*pb.AuditEntry
	for l.req.NewestFirst = true; len(entries) < l.limit; {
		l.req.PageSize = uint32(min(pageSize, l.limit-len(entries)))
		page, err := l.fetch(ctx, token)
		if err != nil {
			return "", err
		}
		entries, follow = append(entries, page.GetEntries()...), cmp.Or(follow, page.GetFollowToken())
		if token = page.GetNextPageToken(); token == "" {
			break
		}
	}
	slices.Reverse(entries)
	return follow, l.out.print(entries)
}

func (l *lister) fetch(ctx context.Context, token string) (*pb.ListAuditEntriesResponse, error) {
	l.req.PageToken = token
	for {
		call, cancel := context.WithTimeout(ctx, l.app.Flags.Timeout)
		page, err := pb.NewAuditServiceClient(l.client.Conn).ListAuditEntries(call, l.req)
		cancel()
		switch {
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case err == nil:
			if l.follow {
				l.outage = cmp.Or(l.outage, l.app.NewOutage(l.client))
				l.outage.Reset()
			}
			l.warn(page.GetWarnings())
			return page, nil
		case l.outage == nil || !temporary(err):
			return nil, err
		}
		if err := l.outage.Wait(ctx, err); err != nil {
			return nil, err
		}
	}
}

// temporary reports whether --follow should try another server, which may run a newer version.
func temporary(err error) bool {
	return client.Temporary(err) || fault.Is(err, fault.Unsupported)
}

// warn prints each warning once for as long as it lasts.
func (l *lister) warn(warnings []*pb.AuditWarning) {
	now := map[string]bool{}
	for _, w := range warnings {
		if now[w.GetNode()] = true; !l.warned[w.GetNode()] {
			printWarning(l.app, w)
		}
	}
	l.warned = now
}

func printWarning(a *cli.App, w *pb.AuditWarning) {
	a.Remark("warning: node %s %s", w.GetNode(), w.GetMessage())
}
