package node

import (
	"context"

	"supercluster/api/adminsocket"
	"supercluster/api/sweep"
	"supercluster/internal/base/lifecycle"
)

// newTokens removes expired tokens, exports the metrics of tokens, and serves `rbac init` and `rbac reset` on the admin socket.
func newTokens(e env, api *pendingAPI) feature {
	measured, listening := make(chan struct{}), make(chan struct{})
	return feature{parts: []lifecycle.Part{
		{Name: "token sweep", Ready: measured, Run: api.after(func(ctx context.Context) error {
			if err := sweep.Measure(e.meter("rbac"), e.policy); err != nil {
				return err
			}
			close(measured)
			sweep.Run(ctx, sweep.Config{
				Grants: api.server.Grants(), View: e.live.View, Log: e.log("rbac"),
				IsLeader: func() bool { return e.region.Status().Leader == e.config.Node },
			})
			return nil
		})},
		{Name: "admin socket", Ready: listening, Run: api.after(func(ctx context.Context) error {
			return adminsocket.New(adminsocket.Config{
				DataDir: e.config.DataDir, Region: e.config.Region, Grants: api.server.Grants(),
				Audit:         func(event adminsocket.Event) { auditAdminSocket(api.server, event) },
				TokenRequired: !e.dev && e.tlsFiles == nil, Log: e.log("rbac"),
			}).Run(ctx, func() { close(listening) })
		})},
	}}
}
