package traffic

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"

	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/node/config"
)

// checkCertDir validates --cert-dir, and makes it absolute: the gRPC process may start in another directory.
func (b *bootstrapFlags) checkCertDir(cmd *cobra.Command) (err error) {
	switch given := cmd.Flags().Changed("cert-dir"); {
	case given && (!b.grpc || b.envoy.Service == ""):
		return fault.Field("--cert-dir", "requires --grpc and --service").WithHint("Envoy receives its certificates from the servers, and needs no files")
	case !b.grpc || b.envoy.Service == "":
		return nil
	case b.certDir == "" || b.certDir == "-":
		return fault.Field("--cert-dir", "is required with --grpc and --service").
			WithHint("specify the directory that `supercluster agent --service %s --cert-dir DIR` writes on the client's machine", b.envoy.Service)
	}
	if err := cli.RejectFlags(cmd, "is only valid for Envoy, not with --grpc", "listen", "admin", "role"); err != nil {
		return err
	}
	if b.certDir, err = config.Path(b.certDir); err != nil {
		return err
	}
	if b.certDir, err = filepath.Abs(b.certDir); err != nil {
		return fault.Field("--cert-dir", "%v", err)
	}
	return nil
}

// checkProxyless returns warnings about the instance of a gRPC server.
func (b *bootstrapFlags) checkProxyless(ctx context.Context, c *cli.Client, who proxyIdentity, region string) ([]string, error) {
	o := &b.envoy
	if o.Instance == "" {
		return nil, nil
	}
	switch in, err := findInstance(ctx, c, who, o.Service, o.Instance, region); {
	case fault.Is(err, fault.Denied): // a client does not need to read the registry
		return nil, nil
	case err != nil || in.GetProxyless():
		return nil, err
	}
	return []string{fmt.Sprintf("instance %s/%s is not registered with --proxyless; clients do not call the server with mutual TLS until it is", o.Service, o.Instance)}, nil
}
