package traffic

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/errtext"
	"supercluster/internal/base/fault"
	"supercluster/registry/access"
)

// instanceTimeout is how long a sidecar with a status port tries to read its instance.
const instanceTimeout = 2 * time.Second

// checkSidecar compares the flags of a sidecar with the region and the credential. It returns warnings
// for what can be corrected while the sidecar runs.
func (b *bootstrapFlags) checkSidecar(ctx context.Context, c *cli.Client, who proxyIdentity, r *pb.MakeBootstrapResponse) (warnings []string, err error) {
	o := &b.envoy
	if o.Service == "" {
		return nil, nil
	}
	if err := checkMeshRegion(r); err != nil {
		return nil, err
	}
	if b.grpc {
		return b.checkProxyless(ctx, c, who, r.GetRegion())
	}
	who.tenant, who.namespace = cmp.Or(who.tenant, "default"), cmp.Or(who.namespace, "default")
	if b.tokenFile == "" && b.files.Cert == "" { // the proxy has the credential of this command
		if warnings, err = checkAssume(ctx, c, who, o.Service); err != nil {
			return nil, err
		}
	}
	for _, address := range o.exposed() {
		warnings = append(warnings, fmt.Sprintf("%s is not a loopback address: anyone who can reach it makes calls with the identity of %s", address, o.Service))
	}
	if o.Admin != "" && !client.IsLoopback(o.Admin) && !b.builtin { // the admin interface of the built-in proxy changes nothing
		warnings = append(warnings, fmt.Sprintf("--admin %s is not a loopback address: anyone who can reach it can stop or reconfigure the sidecar", o.Admin))
	}
	if o.Instance == "" {
		return warnings, nil
	}
	if b.patient { // it must also start in a region without a leader
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, instanceTimeout)
		defer cancel()
	}
	in, err := findInstance(ctx, c, who, o.Service, o.Instance, r.GetRegion())
	name := o.Service + "/" + o.Instance
	switch {
	case fault.Is(err, fault.Denied): // a proxy does not need to read the registry
	case err != nil && b.patient:
		warnings = append(warnings, fmt.Sprintf("cannot check instance %s: %s", name, errtext.Of(err)))
	case err != nil:
		return nil, err
	case o.Transparent && in.GetSidecarPort() == 0:
		warnings = append(warnings, fmt.Sprintf("instance %s is not registered with a sidecar port yet; until it is, the sidecar accepts no mutual TLS", name))
	case in == nil:
		warnings = append(warnings, fmt.Sprintf("instance %s is not registered in namespace %s; the sidecar accepts no calls until it is registered with --sidecar-port", name, who.namespace))
	case in.GetSidecarPort() == 0:
		warnings = append(warnings, fmt.Sprintf("instance %s has no sidecar port; the sidecar accepts no calls until it is registered again with --sidecar-port", name))
	case b.patient && o.SidecarBind == "" && !canListen(ctx, in.GetAddress()): // it may be an earlier pod with the same name
		warnings = append(warnings, fmt.Sprintf("instance %s has the address %s of another machine; the sidecar port is closed until that changes", name, in.GetAddress()))
		in = nil
	}
	b.instance = in
	return warnings, o.checkPorts(in)
}

// checkMeshRegion fails if the servers cannot give a sidecar its identity.
func checkMeshRegion(r *pb.MakeBootstrapResponse) error {
	problem := &fault.Error{Kind: fault.Unavailable, Message: r.GetMeshProblem(), Reason: fault.Reason(r.GetMeshProblemReason())}
	switch {
	case r.GetMesh():
		return nil
	case fault.Received(problem).Reason == fault.AllSealed:
		return fault.New(fault.Unavailable, "the region cannot issue workload identities: %s", r.GetMeshProblem())
	default:
		return fault.New(fault.Unsupported, "the region cannot issue workload identities: %s", r.GetMeshProblem())
	}
}

// findInstance returns an instance of the region, or nil if it is not registered.
func findInstance(ctx context.Context, c *cli.Client, who proxyIdentity, service, id, region string) (*pb.Instance, error) {
	request := &pb.ListInstancesRequest{Tenant: who.tenant, Namespace: who.namespace, Service: service}
	for {
		page, err := c.Registry.ListInstances(ctx, request)
		if fault.Is(err, fault.NotFound) {
			return nil, nil
		} else if err != nil {
			return nil, err
		}
		for _, in := range page.GetInstances() {
			if in.GetId() == id && cmp.Or(in.GetRegion(), region) == region {
				return in, nil
			}
		}
		if request.PageToken = page.GetNextPageToken(); request.GetPageToken() == "" {
			return nil, nil
		}
	}
}

// checkAssume fails if the caller cannot assume a service, and warns if it can assume others too.
func checkAssume(ctx context.Context, c *cli.Client, who proxyIdentity, service string) ([]string, error) {
	self, err := c.RBAC.WhoAmI(ctx, &pb.WhoAmIRequest{})
	if err != nil || self.GetMethod() == "dev" {
		return nil, err
	}
	grant, err := requireAssume(ctx, c, who, service, self)
	if err != nil {
		return nil, err
	}
	others, err := otherServices(ctx, c, who, service, self.GetRoles())
	if err != nil {
		return nil, err
	}
	if strings.HasPrefix(grant.GetBinding(), "k8s-") { // a pod that runs as its Service can always run as its account too
		others = slices.DeleteFunc(others, func(name string) bool { return strings.HasSuffix(self.GetName(), "/"+name) })
	}
	if len(grant.GetNamespaces()) != 1 {
		others = append(others, "services in other namespaces")
	}
	if len(others) == 0 {
		return nil, nil
	}
	return []string{fmt.Sprintf("the credential of %s can assume more than %s (%s), and so can anyone who takes over the sidecar: %s",
		self.GetName(), service, strings.Join(others, ", "), tokenAdvice(who, service))}, nil
}

// requireAssume returns the grant that lets the caller run as a service, or an error that names the
// services that it can run as.
func requireAssume(ctx context.Context, c *cli.Client, who proxyIdentity, service string, self *pb.WhoAmIResponse) (*pb.RoleGrant, error) {
	r, err := c.RBAC.CheckAccess(ctx, &pb.CheckAccessRequest{Tenant: who.tenant, Namespace: who.namespace, Verb: "assume", Kind: "workload", Name: service})
	if err != nil || r.GetAllowed() {
		return r.GetGrant(), err
	}
	reason := r.GetReason()
	if own := boundServices(self.GetRoles()); own != "" {
		reason = "it can run as " + own
	}
	return nil, fault.New(fault.Denied, "%q cannot run as service %q in %s/%s: %s", self.GetName(), service, who.tenant, who.namespace, reason).
		WithHint("%s", tokenAdvice(who, service))
}

func tokenAdvice(who proxyIdentity, service string) string {
	return fmt.Sprintf("give the sidecar a token from `supercluster token create %s --service %[1]s -t %s -n %s`", service, who.tenant, who.namespace)
}

// boundServices describes the services that bindings grant, such as "db in shop/back". It is empty if
// there are none.
func boundServices(grants []*pb.RoleGrant) string {
	const maxShown = 10
	var all []string
	for _, g := range grants {
		name, ok := strings.CutPrefix(g.GetRole(), access.ServicePrefix)
		if !ok {
			continue
		}
		if len(g.GetNamespaces()) == 0 {
			all = append(all, name+" in tenant "+g.GetTenant())
		}
		for _, namespace := range g.GetNamespaces() {
			all = append(all, name+" in "+g.GetTenant()+"/"+namespace)
		}
	}
	if all = slices.Compact(slices.Sorted(slices.Values(all))); len(all) > maxShown {
		return fmt.Sprintf("%s and %d more", strings.Join(all[:maxShown], ", "), len(all)-maxShown)
	}
	return strings.Join(all, ", ")
}

// otherServices names a few other services of the namespace that the caller can assume. The caller
// may not be allowed to read its bindings, so this asks about the services of its grants and those
// that it can list.
func otherServices(ctx context.Context, c *cli.Client, who proxyIdentity, service string, grants []*pb.RoleGrant) ([]string, error) {
	const maxChecks, maxShown = 256, 3
	list, err := c.Registry.ListServices(ctx, &pb.ListServicesRequest{Tenant: who.tenant, Namespace: who.namespace, PageSize: maxChecks})
	if err != nil && !fault.Is(err, fault.Denied) && !fault.Is(err, fault.NotFound) {
		return nil, err
	}
	names := []string{""} // all names
	add := func(name string) {
		if name != service && len(names) < maxChecks && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	for _, g := range grants {
		if name, ok := strings.CutPrefix(g.GetRole(), access.ServicePrefix); ok {
			add(name)
		}
	}
	for _, s := range list.GetServices() {
		add(s.GetName())
	}
	var checks []*pb.AccessCheck
	for _, name := range names {
		checks = append(checks, &pb.AccessCheck{Tenant: who.tenant, Namespace: who.namespace, Verb: "assume", Kind: "workload", Name: name})
	}
	r, err := c.RBAC.BatchCheckAccess(ctx, &pb.BatchCheckAccessRequest{Checks: checks})
	if err != nil {
		return nil, err
	}
	var allowed []string
	for i, name := range names {
		if i < len(r.GetAllowed()) && r.GetAllowed()[i] {
			allowed = append(allowed, name)
		}
	}
	if slices.Contains(allowed, "") {
		return []string{"every service"}, nil
	}
	return allowed[:min(len(allowed), maxShown)], nil
}
