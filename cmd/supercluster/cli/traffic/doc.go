// Package traffic contains the commands for proxies and their configuration: route, proxy,
// traffic, rollout, consumer and `waf events`.
//
// It never serves requests of proxies: the callout servers are in package main. Commands print and
// connect only through their cli.App, and run on the goroutine that owns it.
package traffic
