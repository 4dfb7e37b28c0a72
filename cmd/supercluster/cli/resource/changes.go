package resource

import (
	"cmp"
	"context"

	"github.com/rogpeppe/go-internal/diff"
	"google.golang.org/protobuf/proto"

	"supercluster/api/document"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/registry"
)

// showChanges prints how the resources that documents write differ from what the server has. Instances are left out: what is registered
// changes by itself.
func showChanges(ctx context.Context, a *cli.App, c *cli.Client, all []applied) error {
	for i, x := range all {
		if !registry.IsResource(x.Kind) {
			if err := showBackend(a, x); err != nil {
				return err
			}
			continue
		}
		if err := showChange(ctx, a, c, &all[i]); err != nil {
			return err
		}
	}
	return nil
}

// showBackend prints the changes of an instance for which a `to` stands, which claimBackends has found.
func showBackend(a *cli.App, x applied) error {
	if x.diff != "" && a.Flags.Output == cli.OutputTable {
		return a.PrintText([]byte(x.diff))
	}
	if x.Origin != "" && !x.retired {
		a.Say("instance %s is unchanged", x.Name)
	}
	return nil
}

func showChange(ctx context.Context, a *cli.App, c *cli.Client, x *applied) error {
	ctx, cancel := context.WithTimeout(ctx, a.Flags.Timeout)
	defer cancel()
	kind := x.Kind.Name()
	r, err := storedResource(ctx, c, *x)
	var before []byte
	switch {
	case err == nil:
		_, m, _, _ := Unwrap(r.GetResource())
		if r.GetResource().GetCertificate().GetAcme() != nil { // the chain and the status are kept
			if m, err = registry.Normal(x.Kind, m); err != nil {
				return err
			}
		}
		if before, err = document.Describe(kind, m); err != nil {
			return err
		}
	case !fault.Is(err, fault.NotFound): // its namespace may be in the same file
		return err
	}
	after, err := registry.Normal(x.Kind, x.Message)
	if err != nil {
		return err
	}
	if described := registry.ResourceOf(x.Kind, after); x.Kind.Numbered() && aboutOf(described) == "" {
		setAbout(described, aboutOf(r.GetResource())) // apply takes none away
	}
	x.showSurvival(registry.ResourceOf(x.Kind, after).GetNamespace(), r.GetResource().GetNamespace())
	document.Scope{Tenant: registry.DefaultTenant, Namespace: registry.DefaultNamespace}.Fill(after)
	text, err := document.Describe(kind, after)
	if err != nil {
		return err
	}
	name := kind + " " + x.Name
	if x.diff = string(diff.Diff(name, before, name+" of "+x.File, text)); x.diff != "" && a.Flags.Output == cli.OutputTable {
		return a.PrintText([]byte(x.diff))
	}
	if hasSecrets(registry.ResourceOf(x.Kind, x.Message)) {
		a.Say("%s has the same settings; its secrets cannot be compared, and will be replaced", name)
		return nil
	}
	a.Say("%s is unchanged", name)
	return nil
}

func hasSecrets(r *pb.Resource) bool {
	acme := r.GetCertificate().GetAcme()
	dns := acme.GetDns()
	return cmp.Or(r.GetWebhook().GetSecret(), acme.GetExternalAccount().GetSecret(), dns.GetRfc2136().GetSecret(), dns.GetWebhook().GetSecret()) != ""
}

// storedResource reads the stored version of the record that a document describes.
func storedResource(ctx context.Context, c *cli.Client, x applied) (*pb.GetResourceResponse, error) {
	ref, err := registry.ResourceRef(registry.ResourceOf(x.Kind, x.Message))
	if err != nil {
		return nil, err
	}
	return c.Resources.GetResource(ctx, &pb.GetResourceRequest{Kind: ref.Kind.Name(), Tenant: ref.Tenant, Namespace: ref.Namespace, Name: ref.Name, Read: c.Read})
}

// aboutOf gives the description of a tenant or namespace.
func aboutOf(r *pb.Resource) string {
	return cmp.Or(r.GetTenant().GetDescription(), r.GetNamespace().GetDescription())
}

func setAbout(r *pb.Resource, text string) {
	if t := r.GetTenant(); t != nil {
		t.Description = text
	}
	if n := r.GetNamespace(); n != nil {
		n.Description = text
	}
}

// applyAbout changes a tenant or namespace that exists, if a document has another description or other settings.
func applyAbout(ctx context.Context, c *cli.Client, x applied, o *pb.WriteOptions) (string, error) {
	in := registry.ResourceOf(x.Kind, x.Message)
	unrestricted := in.GetNamespace().GetUnrestrictedVaultGrants()
	bare := aboutOf(in) == "" && !unrestricted
	if bare && in.GetNamespace() == nil {
		return "exists", nil
	}
	r, err := storedResource(ctx, c, x)
	// A caller who cannot read a namespace cannot change its settings.
	if bare && fault.Is(err, fault.Denied) {
		return "exists", nil
	}
	if err != nil {
		return "", err
	}
	stored := r.GetResource()
	in = proto.CloneOf(in)
	setAbout(in, cmp.Or(aboutOf(in), aboutOf(stored)))
	if aboutOf(in) == aboutOf(stored) && unrestricted == stored.GetNamespace().GetUnrestrictedVaultGrants() {
		return "exists", nil
	}
	_, err = c.Resources.PutResource(ctx, &pb.PutResourceRequest{Resource: in, Options: o})
	return "written", err
}
