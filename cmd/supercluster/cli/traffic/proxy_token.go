package traffic

import (
	"cmp"
	"context"
	"io"
	"os"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
	"supercluster/xds/resources"
)

const grpcTokenHint = "specify a certificate with --proxy-cert and --proxy-key, or a file with a JWT with --proxy-token-file"

const (
	embeddedRemark = "the bootstrap contains the token of "
	expiryRemark   = "; the proxy receives no updates after that"
)

// proxyIdentity is the token of a client, if it has one, and where the client belongs. With a token,
// an empty tenant or namespace is left to the servers.
type proxyIdentity struct {
	token             *resources.Token
	tenant, namespace string
	// remarks are printed once the bootstrap is known to be valid.
	remarks []string
}

// identity chooses the token of a bootstrap: the file of --proxy-token-file, none for a client with
// its own certificate, or else the token of the command.
func (b *bootstrapFlags) identity(ctx context.Context, a *cli.App, c *cli.Client, id string, secure bool) (proxyIdentity, error) {
	who := proxyIdentity{tenant: c.Tenant, namespace: c.Namespace}
	if b.tokenFile != "" {
		who.token = &resources.Token{File: b.tokenFile}
		if !b.grpc {
			return who, nil
		}
		who.remarks = []string{"the file must contain a JWT; start a Go client with GRPC_EXPERIMENTAL_XDS_BOOTSTRAP_CALL_CREDS=true"}
		return who, checkNoAPIToken(b.tokenFile)
	}
	source, err := a.TokenSource()
	if err != nil {
		return who, err
	}
	if source == nil {
		if secure && b.envoy.Service != "" && b.files.Cert == "" {
			err = who.scopeFromCertificate(ctx, c)
		}
		return who, err
	}
	self, err := pb.NewRBACServiceClient(c.Conn).WhoAmI(ctx, &pb.WhoAmIRequest{})
	if err != nil {
		return who, err
	}
	who.tenant = cmp.Or(who.tenant, self.GetTenant())
	switch {
	case b.files.Cert != "":
		return who, nil
	case b.grpc && secure:
		return who, fault.New(fault.Invalid, "a gRPC client cannot send an API token over xDS").WithHint(grpcTokenHint)
	case b.grpc:
		who.remarks = []string{"warning: the bootstrap has no token, because a gRPC client cannot send an API token over xDS; " +
			"it works only while the server accepts loopback callers without one"}
		return who, nil
	}
	token, err := source()
	if err != nil {
		return who, err
	}
	return who, who.embed(ctx, c, b, id, token, self)
}

// scopeFromCertificate completes the tenant and namespace from the bindings of the command's certificate.
func (who *proxyIdentity) scopeFromCertificate(ctx context.Context, c *cli.Client) error {
	self, err := c.RBAC.WhoAmI(ctx, &pb.WhoAmIRequest{})
	tenant, namespace := cli.OnlyScope(self.GetRoles(), who.tenant)
	who.tenant, who.namespace = cmp.Or(who.tenant, tenant), cmp.Or(who.namespace, namespace)
	return err
}

// xdsName returns the name with which a caller's stream is authorized: that of its service if a binding
// grants the service, or else the proxy's ID.
func xdsName(id, service string, self *pb.WhoAmIResponse) string {
	if slices.ContainsFunc(self.GetRoles(), func(g *pb.RoleGrant) bool { return g.GetRole() == access.ServicePrefix+service }) {
		return access.ServicePrefix + service
	}
	return id
}

// embed puts the token of the command into the bootstrap, if it may be this proxy.
func (who *proxyIdentity) embed(ctx context.Context, c *cli.Client, b *bootstrapFlags, id, token string, self *pb.WhoAmIResponse) error {
	service := b.envoy.Service
	tenant, namespace := cli.OnlyScope(self.GetRoles(), who.tenant)
	who.tenant, who.namespace = cmp.Or(who.tenant, tenant, "default"), cmp.Or(who.namespace, namespace, "default")
	check, err := pb.NewRBACServiceClient(c.Conn).CheckAccess(ctx, &pb.CheckAccessRequest{
		Tenant: who.tenant, Namespace: who.namespace, Verb: "discover", Kind: "xds", Name: xdsName(id, service, self),
	})
	if err != nil {
		return err
	}
	if !check.GetAllowed() {
		hint := "bind the role proxy to the token, or specify the proxy's own token with --proxy-token-file"
		if service != "" {
			if _, err := requireAssume(ctx, c, *who, service, self); err != nil {
				return err
			}
		} else if own := boundServices(self.GetRoles()); own != "" {
			hint = "it can run as " + own + ": specify --service, or " + hint
		}
		return fault.New(fault.Denied, "the token of %q cannot be used by this proxy: %s", self.GetName(), check.GetReason()).WithHint("%s", hint)
	}
	who.token = &resources.Token{Value: token}
	who.remarks = []string{embeddedRemark + self.GetName() + ": keep it secret, or use --proxy-token-file"}
	if others := b.otherRoles(self.GetRoles()); len(others) > 0 && b.builtin {
		who.remarks = append(who.remarks, "warning: the token has more than the roles proxy and authenticator ("+strings.Join(others, ", ")+
			"): give the proxy a token with only those roles")
	} else if len(others) > 0 {
		who.remarks = append(who.remarks, "warning: the token has more than the role proxy ("+strings.Join(others, ", ")+
			"), and so does anyone who reads the bootstrap: give the proxy a token with only that role")
	}
	if self.GetExpires() != nil {
		who.remarks = append(who.remarks, "warning: the token expires at "+cli.TimeText(self.GetExpires())+expiryRemark)
	}
	return nil
}

// followedRemarks adapts the remarks to a proxy that rereads its token from origin. A JWT in a file is
// short-lived by design, and the platform replaces it.
func followedRemarks(remarks []string, origin, token string) (kept []string) {
	rotated := (origin == "--token-file" || origin == "SUPERCLUSTER_TOKEN_FILE") && !strings.HasPrefix(token, rbac.TokenPrefix)
	for _, remark := range remarks {
		switch {
		case strings.HasPrefix(remark, embeddedRemark):
		case !strings.HasSuffix(remark, expiryRemark):
			kept = append(kept, remark)
		case !rotated:
			kept = append(kept, remark+", unless the token comes from a file that is replaced in time")
		}
	}
	return kept
}

// otherRoles lists the roles other than proxy, those of services and, for the built-in proxy, authenticator and
// the part of it that the Kubernetes controller grants.
func (b *bootstrapFlags) otherRoles(roles []*pb.RoleGrant) (names []string) {
	for _, r := range roles {
		role, _, _ := strings.Cut(r.GetRole(), "@") // the origin of a shared binding
		needed := role == "proxy" || strings.HasPrefix(role, access.ServicePrefix) ||
			b.builtin && (role == "authenticator" || role == "k8s-consumers")
		if !needed && !slices.Contains(names, r.GetRole()) {
			names = append(names, r.GetRole())
		}
	}
	return names
}

// checkNoAPIToken rejects a file that a gRPC client could not use. The path is one on the client's
// machine, so it may not exist here.
func checkNoAPIToken(path string) error {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	file, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer func() { _ = file.Close() }()
	start, _ := io.ReadAll(io.LimitReader(file, 16)) // a file that cannot be read is not checked
	if strings.Contains(string(start), rbac.TokenPrefix) {
		return fault.Field("--proxy-token-file", "contains an API token, which a gRPC client cannot send over xDS").WithHint(grpcTokenHint)
	}
	return nil
}

// checkTokenFile validates --proxy-token-file. The error does not repeat a token that was given
// instead of a path.
func checkTokenFile(path string) error {
	if path == "" || path == "-" || rbac.Accessor(strings.TrimSpace(path)) != "" || strings.HasPrefix(path, "eyJ") && strings.Count(path, ".") == 2 {
		return fault.Field("--proxy-token-file", "must be the path of a file on the client's machine").
			WithHint("to put a token into the bootstrap, omit the flag and run the command with that token")
	}
	return nil
}
