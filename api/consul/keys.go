package consul

import (
	"slices"
	"time"

	"supercluster/api/consul/endpoint"
	"supercluster/api/consul/event"
	"supercluster/api/consul/internal/acl"
	"supercluster/api/consul/kv"
	"supercluster/api/consul/session"
	"supercluster/api/consul/txn"
	"supercluster/api/keyspace"
	"supercluster/registry"
)

// addKeys adds keys, sessions, events and transactions, whose operations on the catalog plan evaluates.
func (a *API) addKeys(cfg Config, plan txn.Catalog) error {
	sessions, err := session.New(session.Config{
		Core: cfg.Core, Keys: cfg.Keys, Region: cfg.Region, Views: cfg.Views, Node: cfg.Node, Servers: cfg.Servers, Log: cfg.Log, Meter: cfg.Meter,
	})
	if err != nil {
		return err
	}
	keys := kv.Endpoints(cfg.Keys, func(ns registry.NamespaceKey) bool { return acl.HasKeyListPolicy(cfg.Logins, ns) })
	regional := slices.Concat(keys, sessions.Endpoints(), txn.Endpoints(txn.Config{Core: cfg.Core, Keys: cfg.Keys, Catalog: plan}))
	events := event.Endpoints(event.Config{Keys: cfg.Keys, Views: cfg.Views, Node: cfg.Node})
	for _, e := range append(endpoint.Forwarded(regional), events...) {
		e.Freshness = func(r *endpoint.Request) (bool, time.Duration) { return freshness(kv.Space(cfg.Keys, r)) }
		a.endpoints = append(a.endpoints, e)
	}
	a.tasks = append(a.tasks, sessions.Run)
	return nil
}

// freshness returns whether this node knows the leader of a namespace's store, and the age of its replica.
func freshness(space keyspace.Space) (knownLeader bool, age time.Duration) {
	store, err := space.Store()
	if err != nil {
		return false, 0
	}
	return store.Leaderless() == 0, time.Duration(store.Core().Reads.Freshness().AgeNanos)
}
