package node

import (
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/server"
	"supercluster/audit"
	"supercluster/federation"
	"supercluster/federation/drain"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/noderpc"
	"supercluster/registry/access"
	"supercluster/xds"
)

// newDrains makes the controller of drains. Without federation, it can drain zones.
func newDrains(e env, proxies *xds.Server, peers *federation.Federation, reach xds.Reaches, log *audit.Log) (*drain.Controller, feature) {
	cfg := drain.Config{
		Node: e.config.Node, Region: e.region, Views: e.live, Proxies: proxies, Reach: reach.Reach,
		Log: e.log("drains"), Meter: e.meter("drains"),
		Audit: func(method string, d *pb.Drain) {
			if log != nil {
				log.Record(&audit.Entry{
					Actor: d.GetPrincipal() + "@" + d.GetAuthor(), Origin: d.GetAuthor(), Method: method, Verb: string(access.VerbAdmin),
					Kind: access.KindRegion.Name(), Names: []string{d.GetRegion()}, Outcome: audit.OutcomeOK, RequestID: d.GetId(),
				})
			}
		},
	}
	if peers != nil {
		cfg.Federation = peers
	}
	controller := drain.New(cfg)
	return controller, feature{
		parts: []lifecycle.Part{{Name: "drains", Run: controller.Run}},
		rpcs:  rpcs{noderpc.DrainSample: controller.HandleSample},
		api:   func(c *server.Config) { c.Drains = controller },
	}
}
