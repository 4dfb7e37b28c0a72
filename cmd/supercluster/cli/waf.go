package cli

import (
	"cmp"
	"context"
	"encoding/csv"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/fault"
	"supercluster/registry"
	"supercluster/waf"
	"supercluster/waf/rules"
)

// firewall is what the flags of `supercluster waf` say.
type firewall struct {
	beside
	rules     map[string]string
	ruleNames namesGiven
	atOnce    int
}

func (a *App) wafCommand() *cobra.Command {
	f := firewall{beside: beside{name: "waf", title: "the firewall", maxRequest: 2 << 20}}
	cmd := &cobra.Command{
		Use: "waf", Short: "Run the web application firewall, which inspects requests for proxies",
		Long: `Run the web application firewall, which inspects requests for proxies.

It registers itself as an instance of the service waf. Policies of kind waf specify which requests are inspected and
which are blocked; the proxy sends the applicable rule settings with each request. Run the firewall near the proxies and
not on the server machines, because each request takes 1 ms of CPU time or more. Multiple instances share the load.

Requests that match a rule are logged and listed by ` + "`supercluster waf events`" + `.

SIGHUP reloads --rules and the certificates in --tls-cert, --tls-key and --tls-ca.`,
		Example: `  supercluster waf
  supercluster waf --listen 10.0.0.7:8510 --tls-cert waf.pem --tls-key waf.key --tls-ca ca.pem
  supercluster waf --rules shop=/etc/waf/shop.conf
  supercluster waf events --refused`,
		Args: unknownCommand,
		RunE: func(cmd *cobra.Command, _ []string) error { return a.runFirewall(cmd, &f) },
	}
	flags := cmd.Flags()
	f.addFlags(flags, 8510)
	flags.StringVar(&f.service, "service", "waf", "service name to register as")
	flags.StringToStringVar(&f.rules, "rules", nil, "rule set as NAME=FILE with SecRule directives, for use in a policy's rule_sets; can be repeated")
	f.ruleNames.Value, flags.Lookup("rules").Value = flags.Lookup("rules").Value, &f.ruleNames
	flags.IntVar(&f.atOnce, "at-once", 0, "number of requests to inspect concurrently (default one per core)")
	flags.BoolVar(&f.unregistered, "unregistered", false, "do not register as a service instance or report events to the servers")
	cmd.AddCommand(a.wafEventsCommand())
	return cmd
}

func (a *App) runFirewall(cmd *cobra.Command, f *firewall) error {
	if err := f.check(cmd); err != nil {
		return err
	}
	defer f.catchHangups()()
	files, err := a.ruleSets(f.rules)
	if err != nil {
		return err
	}
	t, err := a.telemetryOf(&f.beside)
	if err != nil {
		return err
	}
	return a.connect(func(c *Client) error {
		reporter := waf.NewReporter(c.reportFindings)
		server, err := waf.New(waf.Config{
			Files: files, AtOnce: f.atOnce, Log: t.Log(), Meter: t.Meter("waf"),
			Event: func(e waf.Event) { logFinding(t.Log(), &e); reporter.Take(e) },
		})
		if err != nil {
			t.Log().Warn("waf: cannot create a metric", "error", err)
		}
		reload := func() error {
			files, err := a.ruleSets(f.rules)
			if err == nil {
				server.SetRuleSets(files)
			}
			return err
		}
		return a.runBeside(cmd.Context(), &f.beside, t, besideWork{server.Register, func(ctx context.Context, ready func()) {
			ready()
			if !f.unregistered {
				reporter.Run(ctx)
			}
		}, reload})
	})
}

// namesGiven is a flag of NAME=VALUE pairs that records each name. Of a repeated one pflag keeps
// only the last value.
type namesGiven struct {
	pflag.Value
	names []string
}

func (g *namesGiven) Set(text string) error {
	pairs := []string{text}
	if strings.Count(text, "=") > 1 { // as pflag reads it
		pairs, _ = csv.NewReader(strings.NewReader(text)).Read()
	}
	for _, pair := range pairs {
		name, _, _ := strings.Cut(pair, "=")
		g.names = append(g.names, name)
	}
	return g.Value.Set(text)
}

func (f *firewall) check(cmd *cobra.Command) error {
	for n, name := range f.ruleNames.names {
		if slices.Contains(f.ruleNames.names[:n], name) {
			return fault.Field("--rules", "%q is specified twice", name).WithHint("use another name, a pattern such as *.conf, or Include")
		}
	}
	if f.unregistered && flagSet(cmd, "service") {
		return fault.Field("--service", "has no effect with --unregistered").WithHint("omit one of the flags")
	}
	return registry.Label("--service", f.service)
}

// ruleSets reads the files of --rules.
func (a *App) ruleSets(paths map[string]string) (map[string]*rules.Set, error) {
	all := map[string]*rules.Set{}
	for name, path := range paths {
		if err := cmp.Or(registry.Label("--rules", name), localPath("--rules", path)); err != nil {
			return nil, err
		}
		set, err := waf.ReadRuleSet(path)
		if err != nil {
			return nil, fault.Field("--rules", "cannot load rule set %q: %v", name, err)
		}
		if all[name] = set; len(set.Ignored) > 0 {
			fmt.Fprintf(a.Err, "warning: rule set %q: these settings are ignored because policies control them: %q\n", name, set.Ignored)
		}
	}
	return all, nil
}

func (c *Client) reportFindings(ctx context.Context, events []*pb.FirewallEvent) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	_, err := c.firewall.ReportFirewallEvents(ctx, &pb.ReportFirewallEventsRequest{Events: events})
	return err
}

// logFinding writes a request that matched a rule to the log.
func logFinding(log *slog.Logger, e *waf.Event) {
	var matched []string
	for _, m := range e.Matches {
		matched = append(matched, fmt.Sprintf("%d %s in %s", m.Rule, m.Message, m.Where))
	}
	log.Info("waf: request matched a rule", "refused", e.Refused, "status", e.Status, "policy", e.Tenant+"/"+e.Namespace+"/"+e.Policy, "client", e.Client,
		"method", e.Method, "host", e.Host, "path", e.Path, "request", e.RequestID, "rules", strings.Join(matched, "; "))
}

func (a *App) wafEventsCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "events", Short: "Show recent requests that matched firewall rules",
		Example: "  supercluster waf events\n  supercluster waf events --refused --policy shop\n  supercluster waf events --rule 942100 -o json", Args: args(0, 0),
	}
	req := &pb.ListFirewallEventsRequest{}
	f := cmd.Flags()
	f.StringVar(&req.Policy, "policy", "", "show only events of this policy")
	f.Uint32Var(&req.Rule, "rule", 0, "show only requests that matched this rule")
	f.BoolVar(&req.Refused, "refused", false, "show only blocked requests")
	f.Uint32Var(&req.Limit, "limit", 0, "maximum number of events, up to 1000 (default 100)")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return a.call(cmd, func(ctx context.Context, c *Client) error {
			req.Tenant, req.Namespace = c.tenant, c.namespace
			r, err := c.firewall.ListFirewallEvents(ctx, req)
			if err != nil {
				return err
			}
			return printList(a, r.GetEvents(), func(t *table) {
				t.header = []string{"TIME", "POLICY", "ANSWER", "CLIENT", "REQUEST", "RULES"}
				for _, e := range r.GetEvents() {
					t.add(findingCells(e)...)
				}
				if len(r.GetEvents()) == 0 {
					t.note("no request has matched a rule since the servers started")
				}
			})
		})
	}
	return cmd
}

func findingCells(e *pb.FirewallEvent) []string {
	answer := "passed"
	if e.GetRefused() {
		answer = utoa(e.GetStatus())
	}
	var matched []string
	for _, m := range e.GetMatches() {
		matched = append(matched, fmt.Sprintf("%d %s", m.GetRule(), m.GetWhere()))
	}
	return []string{
		e.GetTime().AsTime().Local().Format(time.DateTime), e.GetPolicy(), answer, e.GetClient(),
		e.GetMethod() + " " + e.GetHost() + e.GetPath(), strings.Join(matched, ", "),
	}
}
