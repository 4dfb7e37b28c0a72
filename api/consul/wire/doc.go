// Package wire has the JSON types of Consul's HTTP API, and decodes requests as Consul does.
//
// The server, the agent and the importer share them. Field names are those of Consul, because
// `filter` expressions select by them.
package wire
