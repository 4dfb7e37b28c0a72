package mesh

import (
	"cmp"
	"context"
	"strings"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
)

const checkHelp = `Check whether the sidecars of DESTINATION would accept a call from SOURCE. The command names the intention or the
default that decides, and exits with code 0 if the call is allowed or 3 if it is denied. It sends no request.

A proxy cannot reach another tenant, so an allowed call from there is "unreachable", with exit code 4. The destination
still accepts a direct connection with the caller's certificate, which --direct checks.

SOURCE is [[TENANT/]NAMESPACE/]NAME[@REGION], where NAME is a service or gateway:GATEWAY. It defaults to the namespace
of -n and to this region. DESTINATION is a service in the namespace of -n.`

func checkCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "check [SOURCE] DESTINATION", Short: "Check whether a call would be allowed, and name the rule that decides", Long: checkHelp,
		Example: `  supercluster intention check web db
  supercluster intention check prod/web@dc2 api --method POST --path /orders --header x-tier=gold
  supercluster intention check --no-certificate db`,
		Args: cli.Args(1, 2),
	}
	req, f := &pb.CheckIntentionRequest{}, cmd.Flags()
	f.StringVar(&req.Method, "method", "", "method of the request (default GET, or POST for gRPC)")
	f.StringVar(&req.Path, "path", "", "path of the request, or /SERVICE/METHOD for gRPC (default /)")
	f.StringVar(&req.Port, "port", "", "named port of the destination, instead of its default port")
	headers := f.StringArray("header", nil, "header of the request, as NAME=VALUE; can be repeated")
	anonymous := f.Bool("no-certificate", false, "check a caller without a certificate, instead of SOURCE")
	direct := f.Bool("direct", false, "check a caller that connects to the destination's sidecar port itself, without a proxy")
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		switch {
		case *anonymous && len(args) == 2:
			return fault.Field("--no-certificate", "cannot be combined with SOURCE").WithHint("specify only the destination")
		case !*anonymous && (len(args) == 1 || args[0] == ""):
			return fault.Field("SOURCE", "is required").WithHint("specify the caller and the destination, or use --no-certificate")
		}
		req.Source, req.Destination = cmp.Or(args[:len(args)-1]...), args[len(args)-1]
		if req.Headers, err = parseHeaders(*headers, true); err != nil {
			return err
		}
		return a.Call(cmd, func(ctx context.Context, c *cli.Client) error {
			req.Tenant, req.Namespace, req.Read = c.Tenant, c.Namespace, c.Read
			r, err := pb.NewIntentionServiceClient(c.Conn).CheckIntention(ctx, req)
			if err != nil {
				return err
			}
			r.Unreachable = r.GetUnreachable() && !*direct
			verdict := "allowed"
			if !r.GetAllowed() {
				verdict, err = "denied", cli.Exit(fault.Denied)
			} else if r.GetUnreachable() {
				verdict, err = "unreachable", cli.Exit(fault.NotFound)
			}
			if a.Flags.Output == cli.OutputTable {
				for _, text := range r.GetWarnings() {
					a.Remark("warning: %s", text)
				}
			}
			return cmp.Or(a.Print(r, func(t *cli.Table) { t.Note("%s: %s", verdict, r.GetReason()) }), err)
		})
	}
	return cmd
}

// parseHeaders reads NAME=VALUE or NAME: VALUE. With join, the values of one name form a list.
func parseHeaders(texts []string, join bool) (map[string]string, error) {
	headers := map[string]string{}
	for _, text := range texts {
		at := strings.IndexAny(text, "=:")
		if at <= 0 {
			return nil, fault.Field("--header", "must have the form NAME=VALUE")
		}
		name, value := strings.ToLower(text[:at]), strings.TrimSpace(text[at+1:])
		if earlier, repeated := headers[name]; repeated {
			if !join {
				return nil, fault.Field("--header", "specifies %q twice", name).WithHint("to match one of several values, use header_patterns in a file")
			}
			value = earlier + "," + value
		}
		headers[name] = value
	}
	return headers, nil
}
