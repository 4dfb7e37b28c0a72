// Package consul copies the keys, the catalog and the intentions of a Consul datacenter into a namespace.
//
// It writes keys and services through the Consul API, because the native one cannot set flags. It never
// changes Consul. A ledger in the namespace records what was copied, so that a later import can tell changes
// in Consul from those that clients have made here. One import may run at a time for each namespace.
package consul
