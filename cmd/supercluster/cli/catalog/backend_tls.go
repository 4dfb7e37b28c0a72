package catalog

import (
	"strings"

	"github.com/spf13/pflag"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/registry/policy"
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
	if t.ca != "" && t.ca != policy.SystemCA {
		pem, err := a.ReadText(t.ca)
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

// parseProxyProtocol reads the value of --proxy-protocol, which may be empty.
func parseProxyProtocol(text string) (pb.ProxyProtocol, error) {
	version := pb.ProxyProtocol(pb.ProxyProtocol_value["PROXY_PROTOCOL_"+strings.ToUpper(text)])
	if text != "" && version == pb.ProxyProtocol_PROXY_PROTOCOL_UNSPECIFIED {
		return 0, fault.Field("--proxy-protocol", "%q is not one of v1, v2", text)
	}
	return version, nil
}
