package signon

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/auth/oidc"
	"supercluster/internal/base/fault"
)

// provider is an OpenID Connect provider, as the CLI uses it for one login.
type provider struct{ *oidc.Client }

// chooseProvider returns the provider with a name, or the only provider if the name is empty.
func chooseProvider(all []*pb.LoginProvider, name string) (*pb.LoginProvider, error) {
	names := make([]string, len(all))
	for i, p := range all {
		names[i] = p.GetName()
	}
	switch i := slices.Index(names, name); {
	case i >= 0:
		return all[i], nil
	case len(all) == 0:
		return nil, fault.New(fault.NotFound, "the region has no issuer with a client ID, which a login with a browser requires").
			WithHint("an administrator can add one with `supercluster issuer add`; machines use --jwt-file or --kubernetes")
	case name != "":
		return nil, fault.New(fault.NotFound, "the region has no issuer %q with a client ID", name).WithHint("specify one of: %s", strings.Join(names, ", "))
	case len(all) > 1:
		return nil, fault.Field("--issuer", "is required, because the region has several issuers").WithHint("specify one of: %s", strings.Join(names, ", "))
	}
	return all[0], nil
}

// discover fetches the endpoints of a provider. timeout limits each request to it.
func discover(ctx context.Context, p *pb.LoginProvider, timeout time.Duration) (*provider, error) {
	client, err := oidc.Connect(ctx, oidc.NewClient(p.GetCa(), timeout), p)
	return &provider{client}, err
}

// failure converts an error of package oauth2, or of a login that was interrupted or took too long.
func (p *provider) failure(ctx context.Context, err error) error {
	switch {
	case errors.Is(ctx.Err(), context.Canceled):
		return ctx.Err()
	case ctx.Err() != nil:
		return fault.New(fault.Deadline, "the login was not completed in time").WithHint("run `supercluster login` again")
	}
	return p.Failure(err)
}
