package catalog

import (
	"slices"

	"github.com/spf13/pflag"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/fault"
	"supercluster/registry"
)

// tlsFlags are how the certificates of instances are verified, as flags.
type tlsFlags struct {
	ca  string // a file, or registry.SystemCA
	tls pb.BackendTLS
}

func (t *tlsFlags) add(f *pflag.FlagSet, prefix, of string) {
	f.StringVar(&t.ca, prefix+"ca", "", of+": PEM file of the CAs that verify the certificate, or \"system\" for the system trust store")
	f.StringVar(&t.tls.Name, prefix+"name", "", of+": host name or IP address that the certificate must match")
	f.StringVar(&t.tls.Sni, prefix+"sni", "", of+": server name (SNI) to send; defaults to the verified name")
	f.BoolVar(&t.tls.InsecureSkipVerify, prefix+"insecure-skip-verify", false, of+": accept any certificate, which lets a man in the middle read and modify all traffic")
}

// message returns what the flags say; nil if none was given.
func (t *tlsFlags) message(a *cli.App) (*pb.BackendTLS, error) {
	m := proto.CloneOf(&t.tls)
	if t.ca != "" && t.ca != registry.SystemCA {
		pem, err := a.ReadFile(t.ca)
		if err != nil {
			return nil, err
		}
		m.Ca = string(pem)
	} else {
		m.Ca = t.ca
	}
	if proto.Size(m) == 0 {
		return nil, nil
	}
	return m, nil
}

// probeFlags are the flags of checks that hold for some types only.
type probeFlags struct {
	tls tlsFlags
	udp pb.UDPProbe
}

func (p *probeFlags) add(f *pflag.FlagSet) {
	p.tls.add(f, "check-", "https and tls checks")
	f.StringVar(&p.udp.Send, "check-send", "", "udp checks: string to send (default an empty datagram)")
	f.StringVar(&p.udp.SendHex, "check-send-hex", "", "udp checks: binary payload to send, in hex")
	f.StringVar(&p.udp.Expect, "check-expect", "", "udp checks: required prefix of the response (default any response)")
	f.BoolVar(&p.udp.OneWay, "check-one-way", false, "udp checks: expect no response, so only an error such as a closed port is critical")
}

// apply gives the flags to the checks that they are for.
func (p *probeFlags) apply(a *cli.App, checks []*pb.Check) error {
	tls, err := p.tls.message(a)
	if err != nil {
		return err
	}
	secured := func(c *pb.Check) bool {
		return c.GetType() == pb.CheckType_CHECK_TYPE_HTTPS || c.GetType() == pb.CheckType_CHECK_TYPE_TLS
	}
	datagram := func(c *pb.Check) bool { return c.GetType() == pb.CheckType_CHECK_TYPE_UDP }
	udp := proto.Size(&p.udp) > 0
	switch {
	case tls != nil && !slices.ContainsFunc(checks, secured):
		return fault.Field("--check", "--check-ca, -name, -sni and -insecure-skip-verify require an https or tls check").WithHint("add --check https:/PATH or --check tls")
	case udp && !slices.ContainsFunc(checks, datagram):
		return fault.Field("--check", "--check-send, -send-hex, -expect and -one-way require a udp check").WithHint("add --check udp")
	}
	for _, c := range checks {
		if secured(c) {
			c.Tls = tls
		}
		if datagram(c) && udp {
			c.Udp = &p.udp
		}
	}
	return nil
}
