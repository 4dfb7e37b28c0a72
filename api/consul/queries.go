package consul

import (
	"supercluster/api/consul/catalog"
	"supercluster/api/consul/names"
	"supercluster/api/consul/query"
)

// addQueries adds prepared queries and the DNS names.
func (a *API) addQueries(cfg Config, cat *catalog.Catalog) {
	queries := query.New(query.Config{
		Core: cfg.Core, Region: cfg.Region, Views: cfg.Views, Follower: cfg.Follower, Catalog: cat, Reach: cfg.Reach, Node: cfg.Node, Log: cfg.Log,
	})
	a.endpoints, a.tasks = append(a.endpoints, queries.Endpoints()...), append(a.tasks, queries.Tasks()...)
	if cfg.DNS != nil {
		cfg.DNS.SetCatalog(&names.Names{Catalog: cat, Queries: queries})
		a.endpoints = append(a.endpoints, names.Exchange(cfg.DNS, cfg.Node))
	}
}
