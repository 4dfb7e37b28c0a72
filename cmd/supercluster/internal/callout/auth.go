package callout

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/auth"
	apiclient "supercluster/client"
	"supercluster/cmd/supercluster/cli"
	"supercluster/cmd/supercluster/cli/traffic"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/retry"
	"supercluster/registry"
	"supercluster/registry/policy"
)

// authenticator holds the flags of `supercluster auth`.
type authenticator struct {
	calloutServer
	login  traffic.LoginFlags
	atOnce int
}

// AuthCommand returns `supercluster auth`.
func AuthCommand(a *cli.App) *cobra.Command {
	f := authenticator{calloutServer: calloutServer{
		name: "auth", title: "the authenticator", service: policy.AuthService,
		namespace: registry.DefaultNamespace, maxRequest: 256 << 10,
	}}
	cmd := &cobra.Command{
		Use: "auth", Short: "Run the authenticator, which verifies API keys, passwords, tokens and logins for proxies",
		Long: `Run the authenticator, which verifies API keys, passwords, tokens and logins for proxies.

It registers itself as an instance of the service supercluster-auth. The proxies of its tenant call that service when an
access policy requires it. The authenticator caches the consumers and keeps using the cache while no server is
reachable. Run two or more instances near the proxies of each region.

A token needs the role authenticator. If the servers reject the credential, the authenticator drops its cache and fails
requests with API keys or passwords until the file in --token-file has a valid token.

SIGHUP reloads --secrets and the certificates in --tls-cert, --tls-key and --tls-ca.`,
		Example: `  supercluster auth
  supercluster auth --secrets /etc/supercluster/login.yaml
  supercluster auth --tenant shop --token-file /etc/supercluster/auth.token
  supercluster auth --listen 10.0.0.7:8512 --tls-cert auth.pem --tls-key auth.key --tls-ca ca.pem`,
		Args: cli.Args(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return runAuthenticator(cmd.Context(), a, &f)
		},
	}
	flags := cmd.Flags()
	f.addFlags(flags, 8512)
	f.login.Add(flags)
	flags.IntVar(&f.atOnce, "at-once", 0, "number of passwords to hash concurrently (default one per two cores)")
	flags.BoolVar(&f.unregistered, "unregistered", false, "do not register as a service instance")
	return cmd
}

func runAuthenticator(ctx context.Context, a *cli.App, f *authenticator) error {
	defer f.catchHangups()()
	t, err := calloutTelemetry(a, &f.calloutServer)
	if err != nil {
		return err
	}
	cfg := auth.Config{AtOnce: f.atOnce, Log: t.Log(), Meter: t.Meter("auth")}
	if cfg.Issuers, err = f.login.Transport(a); err != nil {
		return err
	}
	if cfg.Secrets, err = f.login.Secrets(a); err != nil {
		return err
	}
	server, err := auth.New(cfg)
	if err != nil {
		return err
	}
	defer server.Close()
	reload := func() error { return f.login.Reload(a, server.SetSecrets) }
	return a.Connect(func(c *cli.Client) error {
		follow := func(ctx context.Context, ready func()) { followConsumers(ctx, c, server, ready, t.Log()) }
		return runCallout(ctx, a, &f.calloutServer, t, calloutService{server.Register, follow, reload})
	})
}

// followConsumers keeps the consumers of the authenticator up to date until ctx ends, failing over
// between servers. It drops them if the servers reject its credential, because it would not learn of
// revoked keys.
func followConsumers(ctx context.Context, c *cli.Client, server *auth.Server, ready func(), log *slog.Logger) {
	req := &pb.FollowConsumersRequest{}
	var warned time.Time
	var rejected, dropped bool
	var backoff retry.Backoff
	for {
		current := false
		err := receiveConsumers(ctx, c, req, server, func() {
			backoff.Reset()
			current, req = true, &pb.FollowConsumersRequest{Resume: true}
			warned, rejected, dropped = time.Time{}, false, false
			log.Info("auth: consumers are up to date", "server", c.Conn.Server())
			ready()
		})
		server.Disconnected()
		rejected = rejected || isRejection(err)
		// A stream that was open gets one more attempt, because the token may have been replaced.
		if rejected && !current && !dropped {
			server.Forget()
			dropped, warned = true, time.Time{}
		}
		if ctx.Err() == nil && time.Since(warned) > time.Minute && (dropped || !rejected) {
			if warned = time.Now(); dropped {
				log.Error("auth: the servers reject the credential; API keys and passwords cannot be verified until it is replaced", "error", err)
			} else {
				log.Warn("auth: cannot get consumers from any server; cached consumers remain valid", "error", err)
			}
		}
		if !retry.Sleep(ctx, retry.Jitter(backoff.Next())) {
			return
		}
	}
}

// receiveConsumers follows one stream until it fails. It calls current after the first whole list.
func receiveConsumers(ctx context.Context, c *cli.Client, req *pb.FollowConsumersRequest, server *auth.Server, current func()) error {
	current = sync.OnceFunc(current)
	stream, err := pb.NewConsumerServiceClient(c.Conn).FollowConsumers(ctx, req)
	for err == nil {
		var m *pb.FollowConsumersResponse
		if m, err = stream.Recv(); err != nil {
			err = c.Conn.StreamError(err)
			c.Conn.Next()
		} else if server.Update(m) {
			current()
		}
	}
	return err
}

// isRejection reports whether a server rejected the credential, as opposed to a failed connection.
func isRejection(err error) bool {
	return (fault.Is(err, fault.Denied) || fault.Is(err, fault.Unauthenticated)) && !apiclient.Temporary(err)
}
