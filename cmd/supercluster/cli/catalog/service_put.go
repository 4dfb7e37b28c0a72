package catalog

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/cmd/supercluster/cli/resource"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/syntax"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/policy"
)

func servicePutCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "put SERVICE", Short: "Define a service's protocol, named ports and metadata (optional: services have defaults)",
		Long: "Define a service. Any --tls flag turns on TLS to its instances, and only --remove tls turns it off." + cli.PatchHelp,
		Example: "  supercluster service put api --protocol grpc --named-port admin=9090/http --meta team=core\n" +
			"  supercluster service put api --remove tls --remove metadata.team",
		Args: cli.Args(1, 1),
	}
	protocol := cmd.Flags().String("protocol", "http", "http, http2, grpc or tcp")
	ports := cmd.Flags().StringArray("named-port", nil, "additional port as NAME=PORT[/PROTOCOL]; can be repeated")
	var meta map[string]string
	cmd.Flags().Var(cli.PairsFlag(&meta), "meta", "metadata as KEY=VALUE; can be repeated")
	closed := cmd.Flags().Bool("fail-closed", false, "if no instance in any region is healthy, return no endpoints instead of the last known endpoints")
	proxyProtocol := cmd.Flags().String("proxy-protocol", "", "make proxies start each connection with a PROXY protocol header: v1 or v2")
	private := cmd.Flags().Bool("private-connections", false, "never share a connection to an instance between clients, as NTLM requires")
	var tls tlsFlags
	tls.add(cmd.Flags(), "tls-", "upstream TLS")
	cmd.Flags().StringVar(&tls.tls.Certificate, "tls-certificate", "", "upstream TLS: path of the PEM client certificate on each proxy's machine")
	cmd.Flags().StringVar(&tls.tls.Key, "tls-key", "", "upstream TLS: path of that certificate's PEM private key on each proxy's machine")
	patch := cli.NewPatch(cmd, "tls, metadata.KEY or ports.NAME", map[string]string{
		"protocol": "protocol", "named-port": "ports", "meta": "metadata", "fail-closed": "fail_closed", "proxy-protocol": "proxy_protocol",
		"private-connections": "private_connections", "tls-ca": "tls.ca", "tls-name": "tls.name", "tls-sni": "tls.sni",
		"tls-insecure-skip-verify": "tls.insecure_skip_verify", "tls-certificate": "tls.certificate", "tls-key": "tls.key",
	})
	expect := cli.RevisionFlag(cmd)
	message := cli.MessageFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		s := &pb.Service{Name: args[0], Metadata: meta, FailClosed: *closed, PrivateConnections: *private}
		var err error
		if s.Tls, err = tls.message(a); err != nil {
			return err
		}
		if s.Protocol, err = parseProtocol("--protocol", *protocol); err != nil {
			return err
		}
		if s.ProxyProtocol, err = parseProxyProtocol(*proxyProtocol); err != nil {
			return err
		}
		for _, spec := range *ports {
			p, err := parsePort(spec)
			if err != nil {
				return err
			}
			s.Ports = append(s.Ports, p)
		}
		return a.Call(cmd, func(ctx context.Context, c *cli.Client) error {
			s.Tenant, s.Namespace = c.Tenant, c.Namespace
			change := func(stored proto.Message) error { return patchService(patch, stored.(*pb.Service), s) }
			put, err := resource.Edit{Kind: record.KindService, Given: s, Change: change, Expect: *expect, Message: *message}.Write(ctx, c)
			if err != nil {
				return patch.Explain(err)
			}
			r := &pb.PutServiceResponse{Header: put.GetHeader(), Service: put.GetResource().GetService(), Warnings: put.GetWarnings()}
			for _, w := range r.GetWarnings() {
				a.Remark("warning: service %s: %s", args[0], w)
			}
			return a.Print(r, func(t *cli.Table) {
				t.Note("service %s defined, revision %s", args[0], cli.WrittenAt(r.GetHeader()))
			})
		})
	}
	return cmd
}

func parseProtocol(flag, text string) (pb.Protocol, error) {
	if v, ok := pb.Protocol_value["PROTOCOL_"+strings.ToUpper(text)]; ok && v != 0 {
		return pb.Protocol(v), nil
	}
	return 0, fault.Field(flag, "%q is not one of http, http2, grpc, tcp", text)
}

func parsePort(spec string) (*pb.Port, error) {
	name, rest, ok := strings.Cut(spec, "=")
	number, protocol, _ := strings.Cut(rest, "/")
	port, err := strconv.ParseUint(syntax.Decimal(number), 0, 16)
	if !ok || err != nil || port == 0 {
		return nil, fault.Field("--named-port", "%q is not NAME=PORT[/PROTOCOL] with a port between 1 and 65535", spec)
	}
	p := &pb.Port{Name: name, Port: uint32(port)}
	if protocol == "" {
		return p, nil
	}
	p.Protocol, err = parseProtocol("--named-port", protocol)
	return p, err
}

// patchService changes a stored definition.
func patchService(patch *cli.Patch, stored, given *pb.Service) error {
	if stored.GetTls() != nil && given.GetTls().GetInsecureSkipVerify() {
		clearDefaultTLS(stored)
	}
	// A flag that configures the verification of certificates also turns it on.
	if stored.GetTls() != nil && given.GetTls().GetCa()+given.GetTls().GetName() != "" {
		stored.Tls.InsecureSkipVerify = false
	}
	if err := patch.Apply(stored, given); err != nil {
		return err
	}
	if err := checkSkipVerify(stored.GetTls(), given.GetTls()); err != nil {
		return err
	}
	stored.Remove = nil
	if stored.GetTls() == nil && slices.Contains(patch.Removed(), "tls") {
		stored.Remove = []string{"tls"}
	}
	// With its defaults, the request stays the same if the command is repeated. The server reports an invalid definition.
	if normal, err := registry.Normal(record.KindService, stored); err == nil {
		stored.Tls = normal.(*pb.Service).GetTls()
	}
	return nil
}

// clearDefaultTLS clears the CA and the name if they are the defaults. The server rejects them together with insecure_skip_verify,
// and fills them in again when certificates are verified.
func clearDefaultTLS(s *pb.Service) {
	if s.GetTls().GetCa() == policy.SystemCA {
		s.Tls.Ca = ""
	}
	if registry.AcceptsHostNames(s.GetNamespace(), s.GetName(), s.GetTls()) {
		s.Tls.Name = ""
	}
}

// checkSkipVerify rejects --tls-insecure-skip-verify while the service keeps a CA or a name of its own. Turning the flag off
// again would not bring them back.
func checkSkipVerify(changed, given *pb.BackendTLS) error {
	if !given.GetInsecureSkipVerify() || given.GetCa()+given.GetName() != "" {
		return nil
	}
	var kept []string
	if changed.GetCa() != "" {
		kept = append(kept, "tls.ca")
	}
	if changed.GetName() != "" {
		kept = append(kept, "tls.name")
	}
	if len(kept) == 0 {
		return nil
	}
	return fault.Field("--tls-insecure-skip-verify", "cannot be combined with the stored %s", strings.Join(kept, " and ")).
		WithHint("add --remove %s, and set them again when you turn verification back on", strings.Join(kept, " --remove "))
}
