package callout

import (
	"context"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/time/rate"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/cmd/supercluster/cli/traffic"
	"supercluster/internal/base/fault"
	"supercluster/registry/valid"
	"supercluster/waf"
)

// firewall holds the flags of `supercluster waf`.
type firewall struct {
	calloutServer
	rules  traffic.RuleSetsFlag
	atOnce int
}

// WAFCommand returns `supercluster waf`.
func WAFCommand(a *cli.App) *cobra.Command {
	f := firewall{calloutServer: calloutServer{name: "waf", title: "the firewall", maxRequest: 2 << 20}}
	cmd := &cobra.Command{
		Use: "waf", Short: "Run the web application firewall, which inspects requests for proxies",
		Long: `Run the web application firewall, which inspects requests for proxies.

It registers itself as an instance of the service waf. Policies of kind waf specify which requests are inspected and
which are blocked; the proxy sends the applicable rule settings with each request. Run the firewall near the proxies and
not on the server machines, because each request takes 1 ms of CPU time or more. Multiple instances share the load.

Requests that match a rule are logged and listed by ` + "`supercluster waf events`" + `.

A token needs the roles publisher and proxy. If the servers reject the credential, the firewall keeps inspecting
requests, and reports their events once the file in --token-file has a valid token.

SIGHUP reloads --rules and the certificates in --tls-cert, --tls-key and --tls-ca.`,
		Example: `  supercluster waf
  supercluster waf --listen 10.0.0.7:8510 --tls-cert waf.pem --tls-key waf.key --tls-ca ca.pem
  supercluster waf --rules shop=/etc/waf/shop.conf
  supercluster waf --tenant shop --token-file /etc/supercluster/waf.token
  supercluster waf events --refused`,
		Args: cli.UnknownCommand,
		RunE: func(cmd *cobra.Command, _ []string) error { return runFirewall(a, cmd, &f) },
	}
	flags := cmd.Flags()
	f.addFlags(flags, 8510)
	flags.StringVar(&f.service, "service", "waf", "service name to register as")
	f.rules.Add(flags)
	flags.IntVar(&f.atOnce, "at-once", 0, "number of requests to inspect concurrently (default one per core)")
	flags.BoolVar(&f.unregistered, "unregistered", false, "do not register as a service instance or report events to the servers")
	cmd.AddCommand(traffic.WAFEventsCommand(a))
	return cmd
}

func runFirewall(a *cli.App, cmd *cobra.Command, f *firewall) error {
	if err := f.check(cmd); err != nil {
		return err
	}
	defer f.catchHangups()()
	files, err := f.rules.Read(a)
	if err != nil {
		return err
	}
	t, err := calloutTelemetry(a, &f.calloutServer)
	if err != nil {
		return err
	}
	return a.Connect(func(c *cli.Client) error {
		warn := rate.Sometimes{Interval: time.Minute}
		reporter := waf.NewReporter(func(ctx context.Context, events []*pb.FirewallEvent) error {
			err := reportFindings(ctx, c, events)
			if isRejection(err) {
				warn.Do(func() { t.Log().Warn("waf: the servers reject the events; requests are still inspected", "error", err) })
			}
			return err
		})
		server, err := waf.New(waf.Config{
			Files: files, AtOnce: f.atOnce, Log: t.Log(), Meter: t.Meter("waf"),
			Event: func(e waf.Event) { e.Log(t.Log()); reporter.Take(e) },
		})
		if err != nil {
			t.Log().Warn("waf: cannot create a metric", "error", err)
		}
		reload := func() error {
			files, err := f.rules.Read(a)
			if err == nil {
				server.SetRuleSets(files)
			}
			return err
		}
		return runCallout(cmd.Context(), a, &f.calloutServer, t, calloutService{server.Register, func(ctx context.Context, ready func()) {
			ready()
			if !f.unregistered {
				reporter.Run(ctx)
			}
		}, reload})
	})
}

func (f *firewall) check(cmd *cobra.Command) error {
	if f.unregistered && cli.FlagIsSet(cmd, "service") {
		return fault.Field("--service", "has no effect with --unregistered").WithHint("omit one of the flags")
	}
	return valid.Label("--service", f.service)
}

func reportFindings(ctx context.Context, c *cli.Client, events []*pb.FirewallEvent) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	_, err := c.Firewall.ReportFirewallEvents(ctx, &pb.ReportFirewallEventsRequest{Events: events})
	return err
}
