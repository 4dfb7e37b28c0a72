package mesh

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
)

func graphCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "graph [SERVICE]", Short: "Show which services call each other, and whether the calls are encrypted and allowed",
		Long: `Show the calls to the services of a namespace, or the calls to and from one service.

The counts are requests for HTTP and gRPC, and connections for TCP. Sidecars report them every 5s,
or up to every 20s in a large region. The servers keep them in memory for 24h.

ERRORS is the share of the allowed requests that ended with a 5xx status, a gRPC server error or no response. It is
"unknown" if no response was measured, as for TCP. P50 and P99 are percentiles of the duration of the requests.`,
		Example: "  supercluster mesh graph\n  supercluster mesh graph db --window 1h -o json\n  supercluster mesh graph --watch\n" +
			"  supercluster mesh graph --all-namespaces --format dot | dot -Tsvg > mesh.svg",
		Args: cli.Args(0, 1),
	}
	window := cmd.Flags().Duration("window", 5*time.Minute, "period over which to count calls, at most 24h")
	format := cmd.Flags().String("format", "", "print a diagram instead of a table: dot or mermaid")
	all, watch := cli.AllNamespacesFlag(cmd), cli.WatchFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		draw, ok := diagrams[*format]
		switch {
		case !ok && *format != "":
			return fault.Field("--format", "%q is not one of dot, mermaid", *format).WithHint("for JSON or YAML, use --output")
		case ok:
			if err := cli.RejectFlags(cmd, "cannot be used with --format", "output", "watch"); err != nil {
				return err
			}
		}
		if err := cli.CheckAllNamespaces(cmd, *all); err != nil {
			return err
		}
		service := strings.Join(args, "")
		return a.Poll(cmd, *watch, func(ctx context.Context, c *cli.Client) error {
			r, err := pb.NewGraphServiceClient(c.Conn).GetServiceGraph(ctx, &pb.GetServiceGraphRequest{
				Tenant: c.Tenant, Namespace: c.NamespaceUnless(*all), AllNamespaces: *all, Service: service, Window: durationpb.New(*window),
			})
			if err != nil {
				return err
			}
			if len(r.GetEdges()) == 0 {
				warnUnknownService(ctx, a, c, *all, service)
			}
			if draw == nil {
				calls := "to " + scopeText(c, *all)
				if service != "" {
					calls = fmt.Sprintf("to or from service %q", service)
				}
				return a.Print(r, func(t *cli.Table) { graphTable(t, r, calls) })
			}
			for _, gap := range graphGaps(r) {
				a.Remark("%s", gap)
			}
			return a.PrintText([]byte(draw(r.GetEdges())))
		})
	}
	return cmd
}

// graphTable lists the edges. calls says which were requested, as in "to namespace prod".
func graphTable(t *cli.Table, r *pb.GetServiceGraphResponse, calls string) {
	t.Header = []string{"SOURCE", "REGION", "DESTINATION", "PROTOCOL", "ENCRYPTED", "CALLS/S", "ALLOWED", "DENIED", "AUDITED", "ERRORS", "P50", "P99"}
	for _, e := range r.GetEdges() {
		encrypted := "no"
		if e.GetEncrypted() {
			encrypted = "yes"
		}
		from, to := edgeEnds(e, r.GetEdges())
		t.Add(from, cli.OrDash(e.GetSourceRegion()), to, cli.ProtocolText(e.GetProtocol()), encrypted, rateText(e.GetRate()),
			strconv.FormatUint(e.GetAllowed(), 10), strconv.FormatUint(e.GetDenied(), 10), strconv.FormatUint(e.GetAudited(), 10),
			errorsText(e), latencyText(e.GetResponses().GetP50()), latencyText(e.GetResponses().GetP99()))
	}
	if len(r.GetEdges()) == 0 {
		t.Note("no sidecar has reported a call %s in the last %s; reports arrive every 5s, or up to every 20s in a large region", calls, r.GetWindow().AsDuration())
	}
	for _, gap := range graphGaps(r) {
		t.Note("%s", gap)
	}
}

// graphGaps describes what a graph lacks.
func graphGaps(r *pb.GetServiceGraphResponse) (gaps []string) {
	if missing := r.GetMissingNodes(); len(missing) > 0 {
		gaps = append(gaps, "warning: the calls that these nodes have seen are missing: "+strings.Join(missing, ", "))
	}
	if r.GetTruncated() {
		gaps = append(gaps, "warning: some calls are missing because the service graph has reached a limit")
	}
	return gaps
}

// edgeEnds names the caller and the destination of an edge. Both have their namespace if the edges, which
// are sorted by namespace, lead to several.
func edgeEnds(e *pb.GraphEdge, all []*pb.GraphEdge) (from, to string) {
	from, to = e.GetSource(), e.GetDestination()
	several := all[0].GetNamespace() != all[len(all)-1].GetNamespace()
	if several {
		to = e.GetNamespace() + "/" + to
	}
	switch {
	case from == "":
		from = "(no certificate)"
	case several && !strings.Contains(from, "/"):
		from = e.GetNamespace() + "/" + from
	}
	return from, to
}

func errorsText(e *pb.GraphEdge) string {
	switch r := e.GetResponses(); {
	case e.GetAllowed() == 0:
		return "-"
	case r == nil:
		return "unknown"
	case r.GetErrors() > 0 && r.GetErrorPercent() < 0.1:
		return "<0.1%"
	default:
		return fmt.Sprintf("%.1f%%", r.GetErrorPercent())
	}
}

// latencyText formats a percentile. Envoy measures whole milliseconds.
func latencyText(d *durationpb.Duration) string {
	switch {
	case d == nil:
		return "-"
	case d.AsDuration() < time.Millisecond:
		return "<1ms"
	default:
		return d.AsDuration().Round(time.Millisecond).String()
	}
}

func rateText(perSecond float64) string {
	if perSecond < 0.01 {
		return "<0.01"
	}
	return fmt.Sprintf("%.2f", perSecond)
}
