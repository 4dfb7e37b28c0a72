package sidecar

import (
	"cmp"
	"context"
	"io/fs"
	"strconv"
	"sync"

	"github.com/spf13/cobra"

	"supercluster/cmd/supercluster/cli"
	"supercluster/cmd/supercluster/cli/traffic"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/registry/valid"
	"supercluster/xds/xdsrelay"
)

// relay holds the flags of agent xds.
type relay struct {
	*session
	listen, socketMode, service string
}

func relayCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "xds", Short: "Relay xDS to the gRPC clients of this host or pod",
		Long: `Relay xDS to the gRPC clients of this host or pod. Generate their bootstraps with "proxy bootstrap --grpc ID --relay ADDRESS".

The clients need no credential and no TLS. The relay connects to the servers with the token or certificate of this
command, which needs the role proxy, and reads their files again for each new connection. It leaves a server that is down
or hangs. With --server eu=A,us=B, it uses region us while eu is down; see docs/guides/proxy-failover.md.

Every client belongs to the tenant, the namespace and the --service of this command, and one whose bootstrap says otherwise
is rejected. Without -n, the namespace is the only one that the credential covers, or else default. Clients receive no
secrets. With --service, they get their certificate from "supercluster agent --cert-dir".

Only the current user can connect to a Unix socket, unless --socket-mode allows more. Every process of the host or pod
can connect to a loopback address. SIGTERM and SIGINT stop the relay with exit code 0, and its clients keep their
configuration. See docs/traffic/grpc.md.`,
		Example: `  supercluster agent xds --listen unix:/run/web/xds.sock --ca ca.pem --token-file proxy.token
  supercluster agent xds --listen unix:/run/web/xds.sock --socket-mode 0660 -n staging --service web
  supercluster agent xds --listen 127.0.0.1:8510 --server eu=10.0.0.1:8502,us=10.1.0.1:8502 --ca cas.pem --token-file proxy.token`,
		Args: cli.Args(0, 0),
	}
	r, f := &relay{session: &session{app: a}}, cmd.Flags()
	f.StringVar(&r.listen, "listen", "", "unix:PATH, or a loopback host:port, that the clients connect to")
	f.StringVar(&r.socketMode, "socket-mode", "", "permissions of the Unix socket, in octal (default 0600)")
	f.StringVar(&r.service, "service", "", "service whose identity the clients have in the mesh")
	r.addLogFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return r.run(cmd) }
	return cmd
}

func (r *relay) run(cmd *cobra.Command) error {
	address, mode, err := r.check(cmd)
	if err = cmp.Or(err, r.prepare(cmd)); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(cmd.Context())
	defer cancel()
	notifier := lifecycle.NewNotifier(r.app.Getenv, r.log)
	notifier.Status("starting: waiting for the servers")
	config, err := traffic.RelayConfig(ctx, r.app, r.service)
	if ctx.Err() != nil {
		return nil
	} else if err != nil {
		return err
	}
	l, err := address.Listen(ctx, mode)
	if err != nil {
		return err
	}
	if address.Socket == "" {
		address.Loopback = l.Addr().String()
	}
	config.Log = r.log
	r.log.Info("started", "address", address.String(), "tenant", config.Namespace.Tenant, "namespace", config.Namespace.Namespace)
	var reporting sync.WaitGroup
	reporting.Go(func() { _ = notifier.Run(ctx, func() string { return "serving " + address.String() }) }) // it logs its errors
	err = xdsrelay.New(config).Serve(ctx, l)
	cancel()
	reporting.Wait()
	r.log.Info("stopped")
	return err
}

// check validates the flags without contacting a server.
func (r *relay) check(cmd *cobra.Command) (address xdsrelay.Address, mode fs.FileMode, err error) {
	if r.listen == "" {
		return address, 0, fault.Field("--listen", "is required").WithHint("specify unix:PATH, or a loopback address such as 127.0.0.1:8510")
	}
	if address, err = xdsrelay.ParseAddress("--listen", r.listen); err != nil {
		return address, 0, err
	}
	if cmd.Flags().Changed("service") {
		if err := valid.Label("--service", r.service); err != nil {
			return address, 0, err
		}
	}
	if !cmd.Flags().Changed("socket-mode") {
		return address, 0o600, nil
	}
	bits, err := strconv.ParseUint(r.socketMode, 8, 9)
	switch {
	case address.Socket == "":
		return address, 0, fault.Field("--socket-mode", "applies only to a Unix socket").WithHint("omit the flag, or use --listen unix:PATH")
	case err != nil || bits&0o200 == 0:
		return address, 0, fault.Field("--socket-mode", "%q is not an octal mode that lets the owner write, such as 0660", r.socketMode)
	}
	return address, fs.FileMode(bits), nil
}
