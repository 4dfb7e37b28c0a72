package catalog

import (
	"cmp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
)

// probeFlags are the flags that apply to some types of checks only.
type probeFlags struct {
	tls    tlsFlags
	useTLS bool
	udp    pb.UDPProbe
	// request holds the fields of HTTP checks, apart from the headers.
	request pb.Check
	headers []string
}

func (p *probeFlags) add(f *pflag.FlagSet) {
	p.tls.add(f, "check-", "checks over TLS")
	f.BoolVar(&p.useTLS, "check-tls", false, "grpc and h2ping checks: connect over TLS")
	f.StringVar(&p.request.Method, "check-method", "", "http and https checks: request method (default GET)")
	f.StringArrayVar(&p.headers, "check-header", nil, "http and https checks: request header as 'NAME: VALUE', visible to all who can read the instance; can be repeated")
	f.StringVar(&p.request.Body, "check-body", "", "http and https checks: request body")
	f.BoolVar(&p.request.FollowRedirects, "check-follow-redirects", false, "http and https checks: follow up to 10 redirects")
	f.StringSliceVar(&p.request.ExpectStatus, "check-expect-status", nil, "http and https checks: statuses that pass, such as 204 or 200-399; can be repeated (default 200-299)")
	f.StringVar(&p.request.ExpectBody, "check-expect-body", "", "http and https checks: text that the first 64 KiB of the response body must contain")
	f.StringVar(&p.udp.Send, "check-send", "", "udp checks: string to send (default an empty datagram)")
	f.StringVar(&p.udp.SendHex, "check-send-hex", "", "udp checks: binary payload to send, in hex")
	f.StringVar(&p.udp.Expect, "check-expect", "", "udp checks: required prefix of the response (default any response)")
	f.BoolVar(&p.udp.OneWay, "check-one-way", false, "udp checks: expect no response, so only an error such as a closed port is critical")
}

// requireCheck rejects the options of checks in a command without --check. They do not change the checks of a registered instance.
func requireCheck(cmd *cobra.Command) (err error) {
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if err == nil && strings.HasPrefix(f.Name, "check-") && cli.FlagIsSet(cmd, f.Name) && !cmd.Flags().Changed("check") {
			err = fault.Field("--"+f.Name, "requires --check in the same command").
				WithHint("--check replaces all checks, so to change those of a registered instance, repeat each --check and its options")
		}
	})
	return err
}

// apply sets the flags on the checks that they apply to. It fails if a flag applies to none.
func (p *probeFlags) apply(a *cli.App, checks []*pb.Check) error {
	tls, err := p.tls.message(a)
	if err != nil {
		return err
	}
	request, err := p.httpRequest()
	if err != nil {
		return err
	}
	secured := func(c *pb.Check) bool {
		return c.GetType() == pb.CheckType_CHECK_TYPE_HTTPS || c.GetType() == pb.CheckType_CHECK_TYPE_TLS || p.useTLS && isHTTP2(c)
	}
	udp := proto.Size(&p.udp) > 0
	switch {
	case p.useTLS && !slices.ContainsFunc(checks, isHTTP2):
		return fault.Field("--check-tls", "requires a grpc or h2ping check").WithHint("for HTTP over TLS, use --check https:/PATH")
	case tls != nil && !slices.ContainsFunc(checks, secured):
		return fault.Field("--check", "--check-ca, -name, -sni and -insecure-skip-verify require an https or tls check, or --check-tls").
			WithHint("add --check https:/PATH or --check tls")
	case udp && !slices.ContainsFunc(checks, isUDP):
		return fault.Field("--check", "--check-send, -send-hex, -expect and -one-way require a udp check").WithHint("add --check udp")
	case (len(request.GetExpectStatus()) > 0 || request.GetExpectBody() != "") && !slices.ContainsFunc(checks, isHTTP):
		return fault.Field("--check", "--check-expect-status and -expect-body require an http or https check").WithHint("add --check http:/PATH")
	case proto.Size(request) > 0 && !slices.ContainsFunc(checks, isHTTP):
		return fault.Field("--check", "--check-method, -header, -body and -follow-redirects require an http or https check").WithHint("add --check http:/PATH")
	}
	for _, c := range checks {
		switch {
		case secured(c) && isHTTP2(c):
			c.Tls = cmp.Or(tls, &pb.BackendTLS{})
		case secured(c):
			c.Tls = tls
		case isUDP(c) && udp:
			c.Udp = &p.udp
		}
		if isHTTP(c) {
			proto.Merge(c, request)
		}
	}
	return nil
}

// httpRequest returns the fields that the flags set on HTTP checks.
func (p *probeFlags) httpRequest() (*pb.Check, error) {
	request := proto.CloneOf(&p.request)
	for i, header := range p.headers {
		name, value, ok := strings.Cut(header, ":")
		if !ok || name == "" { // the header is not quoted, because it may be a secret
			return nil, fault.Field("--check-header", "header %d is not of the form 'NAME: VALUE'", i+1)
		}
		request.Headers = append(request.Headers, &pb.CheckHeader{Name: name, Value: strings.TrimSpace(value)})
	}
	return request, nil
}

func isHTTP2(c *pb.Check) bool {
	return c.GetType() == pb.CheckType_CHECK_TYPE_GRPC || c.GetType() == pb.CheckType_CHECK_TYPE_H2PING
}

func isUDP(c *pb.Check) bool { return c.GetType() == pb.CheckType_CHECK_TYPE_UDP }
