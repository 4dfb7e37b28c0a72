package consul

import (
	"slices"

	"supercluster/api/consul/endpoint"
	"supercluster/api/consul/event"
	"supercluster/api/consul/kv"
	"supercluster/api/consul/session"
	"supercluster/api/consul/txn"
)

// addKeys adds keys, sessions, events and transactions, whose operations on the catalog plan evaluates.
func (a *API) addKeys(cfg Config, plan txn.Catalog) error {
	sessions, err := session.New(session.Config{
		Core: cfg.Core, Keys: cfg.Keys, Region: cfg.Region, Views: cfg.Views, Node: cfg.Node, Servers: cfg.Servers, Log: cfg.Log, Meter: cfg.Meter,
	})
	if err != nil {
		return err
	}
	regional := slices.Concat(kv.Endpoints(cfg.Keys), sessions.Endpoints(), txn.Endpoints(txn.Config{Core: cfg.Core, Keys: cfg.Keys, Catalog: plan}))
	a.endpoints = slices.Concat(a.endpoints, endpoint.Forwarded(regional),
		event.Endpoints(event.Config{Keys: cfg.Keys, Views: cfg.Views, Node: cfg.Node}))
	a.tasks = append(a.tasks, sessions.Run)
	return nil
}
