package router

import (
	"strings"

	"supercluster/proxy/internal/message"
	"supercluster/xds/ir"
	"supercluster/xds/routing"
)

// separateHosts has the separate_hosts of a listener, with wildcards by what follows the `*`.
type separateHosts map[string]bool

func newSeparateHosts(hosts []string) separateHosts {
	all := separateHosts{}
	for _, host := range hosts {
		all[strings.TrimPrefix(host, "*")] = true
	}
	return all
}

// misdirected reports whether the host of a request and the server name of its connection have different entries.
func (s separateHosts) misdirected(r *message.Request) bool {
	return len(s) > 0 && r.Conn.TLS != nil && s.entryFor(r.Authority) != s.entryFor(r.Conn.TLS.ServerName)
}

// entryFor returns the most specific entry for a host. It is empty for `*`, and if there is none.
func (s separateHosts) entryFor(host string) string {
	name := ir.PlainHost(host)
	if s[name] && !strings.HasPrefix(name, ".") {
		return name
	}
	name = routing.NextWildcard(name)
	for name != "" && !s[name] {
		name = routing.NextWildcard(name)
	}
	return name
}
