package server

import (
	"context"
	"crypto/x509"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"

	"supercluster/registry/access"
)

// Lists are the names in certificates by what their owners may do, as the configuration has them.
type Lists struct{ Operators, Readers, Proxies, Authenticators []string }

// listedName is a name of a certificate, with its kind.
type listedName struct {
	kind access.NameKind
	name string
}

// grant is what an entry of a list gives.
type grant struct {
	role              access.Role
	tenant, namespace string
	// region is that of a name that may be one of another region.
	region string
}

// Identify gives the principal function of a listener with client certificates: the subject alternative names
// (DNS names, URIs, addresses, mail) of the verified certificate are looked up in the lists. In more than one
// list the more trusted role counts. A caller in none, or without a certificate, is anonymous.
//
// isRegion reports whether a name or id is that of a region: NAME@REGION is then a caller of that region, and no mail address.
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
		leaf := clientCertificate(ctx)
		if leaf == nil {
			return access.Principal{}, nil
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

// Dev gives the principal function of `dev`: everybody may do everything. It belongs on loopback alone.
func Dev() func(ctx context.Context) (access.Principal, error) {
	return func(context.Context) (access.Principal, error) {
		return access.Principal{Name: "dev", Role: access.RoleDev}, nil
	}
}

// clientCertificate gives the leaf that the listener verified, never one that was only presented.
func clientCertificate(ctx context.Context) *x509.Certificate {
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

// principalOf gives a caller the most trusted of what the names of its certificate have; of two proxies' grants the one that is bound to
// no tenant.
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
	for _, name := range leaf.DNSNames {
		consider(access.NameDNS, name)
	}
	for _, uri := range leaf.URIs {
		consider(access.NameURI, uri.String())
	}
	for _, ip := range leaf.IPAddresses {
		consider(access.NameAddress, ip.String())
	}
	for _, mail := range leaf.EmailAddresses {
		consider(access.NameMail, mail)
	}
	return p
}
