package standalone

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/inputfile"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/policy"
	"supercluster/registry/valid"
	"supercluster/xds/envoyconf"
	"supercluster/xds/resources"
)

// Proxy describes the proxy that serves the files.
type Proxy struct {
	ID string
	// Namespace is also that of the documents that specify none.
	Namespace registry.NamespaceKey
	// Gateway is empty for a proxy with --listen.
	Gateway string
	// LoneGateway makes Gateway the only one of the files.
	LoneGateway bool
	// Site is set with --acme.
	Site  *Site
	Paths envoyconf.AllowedPaths
	// HasSecrets is set with --secrets, and RuleSets are the names in --rules.
	HasSecrets bool
	RuleSets   []string
	// unknown is set if no proxy runs. What depends on its flags or its machine is then not checked.
	unknown bool
}

const serversHint = "remove it, or apply the documents to a region and run the proxy without -f"

// fileKinds are the kinds that can mean something without servers. A new kind is rejected until it is listed.
var fileKinds = []record.Kind{
	record.KindTenant, record.KindNamespace, record.KindService, record.KindInstance, record.KindRoute, record.KindGateway, record.KindCertificate,
	record.KindResilience, record.KindTelemetry, record.KindAccess, record.KindLimit, record.KindTransform, record.KindFault, record.KindWAF, record.KindConsumer,
}

func checkKind(kind record.Kind) error {
	if slices.Contains(fileKinds, kind) {
		return nil
	}
	return fault.New(fault.Invalid, "this kind has no effect without servers").WithHint(serversHint)
}

func needsServers(field string) error {
	return fault.Field(field, "requires servers").WithHint(serversHint)
}

// check rejects the parts of a valid document that this proxy cannot honor.
func (p Proxy) check(x registry.Item) error {
	if lacks := resources.BuiltinLacks(x.Message); len(lacks) > 0 {
		return fault.New(fault.Invalid, "the built-in proxy does not support %s", strings.Join(lacks, ", ")).
			WithHint("remove it, or use a region and Envoy")
	}
	if p.unknown {
		return nil
	}
	if (resources.Dialect{Paths: p.Paths}).DeniesFiles(x.Message) {
		return fault.New(fault.Invalid, "its files are not in an allowed directory").WithHint("specify their directory with --allow-path")
	}
	switch m := x.Message.(type) {
	case *pb.Route:
		return p.Site.checkRoute(m)
	case *pb.Instance:
		return p.checkInstance(m)
	case *pb.Service:
		return checkKeyPair("tls.certificate", m.GetTls().GetCertificate(), m.GetTls().GetKey())
	case *pb.Gateway:
		if x.NamespaceKey == p.Namespace && x.Name == p.Gateway {
			return p.checkGateway(m)
		}
	case registry.TrafficPolicy:
		if m.GetRollout() != nil {
			return needsServers("rollout")
		}
		return p.checkFlags(x.Resource())
	}
	return nil
}

func (p Proxy) checkInstance(m *pb.Instance) error {
	switch {
	case m.GetSidecarPort() != 0:
		return needsServers("sidecar_port")
	case m.GetProxyless():
		return needsServers("proxyless")
	case m.GetDeregisterAfter().AsDuration() != 0:
		return needsServers("deregister_after")
	}
	for _, c := range m.GetChecks() {
		if !registry.Probes(c.GetType()) && c.GetType() != pb.CheckType_CHECK_TYPE_ALIAS {
			return fault.Field("checks", "check %q waits for heartbeats, which require servers", c.GetId()).WithHint("use a type that sends probes, such as http or tcp")
		}
	}
	return p.checkSocket("address", m.GetAddress())
}

func (p Proxy) checkGateway(m *pb.Gateway) (err error) {
	if names := m.GetProxies(); len(names) > 0 && !slices.Contains(names, p.ID) && !slices.Contains(names, "*") {
		return fault.Field("proxies", "does not list this proxy").WithHint("add %q or \"*\"", p.ID)
	}
	for i, l := range m.GetListeners() {
		field := valid.Indexed("listeners", i)
		err = cmp.Or(err, p.checkSocket(field+".address", l.GetAddress()))
		for j, c := range l.GetCertificates() {
			if !policy.IsCertificateName(c.GetCertificate()) {
				err = cmp.Or(err, checkKeyPair(valid.Indexed(field+".certificates", j), c.GetCertificate(), c.GetKey()))
			}
		}
	}
	return err
}

func (p Proxy) checkSocket(field, address string) error {
	if path, ok := strings.CutPrefix(address, valid.SocketPrefix); ok && !p.Paths.Allows(path) {
		return fault.Field(field, "%s is not in an allowed directory", path).WithHint("add --allow-path %s", filepath.Dir(path))
	}
	return nil
}

func checkKeyPair(field, certificate, key string) error {
	if certificate == "" {
		return nil
	}
	if _, err := inputfile.KeyPair(certificate, cmp.Or(key, certificate)); err != nil {
		return fault.Field(field, "cannot load %s: %v", certificate, err)
	}
	return nil
}

// checkCertificates rejects a gateway that names a certificate without a document.
func (c *configuration) checkCertificates(x registry.Item) error {
	for _, name := range registry.CertificatesOf(x.Resource().GetGateway()) {
		if _, ok := c.sealed[registry.CertificateRef(registry.NamespaceOf(x.Tenant, x.Namespace), name)]; !ok {
			return fault.New(fault.Invalid, "the files have no certificate %q", name).
				WithHint("add a document with `kind: certificate`, or specify the absolute paths of a certificate and its key")
		}
	}
	return nil
}
