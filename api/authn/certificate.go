package authn

import (
	"context"
	"crypto/x509"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"

	"supercluster/internal/base/fault"
	"supercluster/registry/access"
	"supercluster/registry/workload"
)

// Lists holds the certificate names of each role, as written in the configuration.
type Lists struct{ Operators, Readers, Proxies, Authenticators []string }

// listedName is a subject alternative name and its type.
type listedName struct {
	kind access.NameKind
	name string
}

// grant is the role and scope of a list entry.
type grant struct {
	role              access.Role
	tenant, namespace string
	// region is the part after the @ of a name that may refer to a caller from another region.
	region string
}

// Identify returns the principal function for a listener with client certificates. It looks up the
// subject alternative names (DNS, URI, IP and email) of the verified certificate in the lists. If
// several match, the most privileged role wins. A caller that matches none, or has no certificate, is
// anonymous. A workload certificate is rejected, whichever CA has signed it.
//
// isRegion reports whether a name or ID identifies a region. An entry NAME@REGION then refers to a
// caller from that region and does not match an email address.
func Identify(lists Lists, isRegion func(string) bool) func(ctx context.Context) (access.Principal, error) {
	grants := map[listedName]grant{}
	for _, list := range []struct {
		names []string
		role  access.Role
	}{{lists.Proxies, access.RoleProxy}, {lists.Authenticators, access.RoleAuthenticator}, {lists.Readers, access.RoleReader}, {lists.Operators, access.RoleOperator}} {
		for _, text := range list.names {
			e := access.ParseEntry(text, list.role < access.RoleReader)
			for _, kind := range []access.NameKind{access.NameDNS, access.NameURI, access.NameAddress, access.NameMail} {
				if e.Matches(kind) { // later lists are more trusted
					grants[listedName{kind, e.Name}] = grant{list.role, e.Tenant, e.Namespace, e.Region}
				}
			}
		}
	}
	return func(ctx context.Context) (access.Principal, error) {
		leaf := ClientCertificate(ctx)
		if leaf == nil {
			return access.Principal{}, nil
		}
		if id := workload.AnyID(leaf.URIs); id != "" {
			return access.Principal{}, fault.New(fault.Unauthenticated, "the caller is not authenticated: the workload certificate of %s is valid only in the mesh", id).
				WithReason(fault.NoCredentials, nil).
				WithHint("use a token, or a client certificate from `supercluster tls issue`")
		}
		return principalOf(leaf, func(kind access.NameKind, name string) grant {
			g := grants[listedName{kind, name}]
			if kind == access.NameMail && g.role != access.RoleAnonymous && isRegion != nil && isRegion(g.region) {
				return grant{}
			}
			return g
		}), nil
	}
}

// Dev returns the principal function of `supercluster dev`, which allows every caller everything.
// Use it only on loopback listeners.
func Dev() func(ctx context.Context) (access.Principal, error) {
	return func(context.Context) (access.Principal, error) {
		return access.Principal{Name: "dev", Role: access.RoleDev}, nil
	}
}

// ClientCertificate returns the verified client certificate. It ignores an unverified one.
func ClientCertificate(ctx context.Context) *x509.Certificate {
	p, ok := peer.FromContext(ctx)
	if !ok {
		return nil
	}
	info, ok := p.AuthInfo.(credentials.TLSInfo)
	if !ok || len(info.State.VerifiedChains) == 0 || len(info.State.VerifiedChains[0]) == 0 {
		return nil
	}
	return info.State.VerifiedChains[0][0]
}

// principalOf returns the most privileged grant among the names of a certificate. Between grants of
// the same role, one that is not limited to a tenant wins.
func principalOf(leaf *x509.Certificate, granted func(kind access.NameKind, name string) grant) access.Principal {
	var p access.Principal
	consider := func(kind access.NameKind, name string) {
		g := granted(kind, name)
		if g.role > p.Role || g.role == p.Role && g.role != access.RoleAnonymous && p.Tenant != "" && g.tenant == "" {
			p = access.Principal{Name: name, Role: g.role, Tenant: g.tenant, Namespace: g.namespace}
		} else if p.Name == "" {
			p.Name = name
		}
	}
	eachName(leaf, consider)
	return p
}

// eachName visits the subject alternative names of a certificate.
func eachName(leaf *x509.Certificate, visit func(kind access.NameKind, name string)) {
	for _, name := range leaf.DNSNames {
		visit(access.NameDNS, name)
	}
	for _, uri := range leaf.URIs {
		visit(access.NameURI, uri.String())
	}
	for _, ip := range leaf.IPAddresses {
		visit(access.NameAddress, ip.String())
	}
	for _, mail := range leaf.EmailAddresses {
		visit(access.NameMail, mail)
	}
}
