package checks

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"supercluster/agent/consul/upstream"
	"supercluster/api/consul/wire"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/retry"
)

const (
	// aliasWait bounds the time until an alias notices a remote service that has no checks.
	aliasWait  = 10 * time.Second
	aliasPause = 500 * time.Millisecond
)

// IsLocalAlias reports whether a check follows the given node or one of its services.
func IsLocalAlias(d *wire.CheckDefinition, node string) bool {
	return d.AliasNode == "" && d.AliasService != "" || strings.EqualFold(d.AliasNode, node)
}

// Alias returns the result of an alias check: the worst of the checks of its node and service. exists is
// whether that service does.
func Alias(d *wire.CheckDefinition, node string, exists bool, all []*wire.Check) (status, output string) {
	if !exists {
		return wire.Critical, fmt.Sprintf("Service %s could not be found on node %s", d.AliasService, node)
	}
	status, output = wire.Passing, "No checks found."
	for _, c := range all {
		switch {
		case c.ServiceID != "" && c.ServiceID != d.AliasService:
		case c.Status != wire.Passing:
			if status, output = c.Status, fmt.Sprintf("Aliased check %q failing: %s", c.Name, c.Output); status == wire.Critical {
				return status, output
			}
		case status == wire.Passing:
			output = "All checks passing."
		}
	}
	return status, output
}

// followRemote follows another node. The check keeps its status while the servers are down.
func (h *Host) followRemote(ctx context.Context, d *wire.CheckDefinition, credential upstream.Credential, report func(status, output string)) {
	for index := ""; ; {
		r := h.Request(credential)
		r.Method, r.Path, r.Timeout = http.MethodGet, "/v1/health/node/"+d.AliasNode, aliasWait+upstream.Timeout
		r.Query = url.Values{"stale": {""}, "index": {cmp.Or(index, "0")}, "wait": {aliasWait.String()}}
		var all []*wire.Check
		var node *struct{ Services map[string]json.RawMessage }
		res, err := h.Servers.Do(ctx, r)
		if index = ""; err == nil {
			index, err = res.Header.Get("X-Consul-Index"), res.Err()
		}
		if err == nil {
			r.Path, r.Query = "/v1/catalog/node/"+d.AliasNode, url.Values{"stale": {""}}
			err = cmp.Or(json.Unmarshal(res.Body, &all), h.Servers.Call(ctx, r, nil, &node))
		}
		switch {
		case fault.Is(err, fault.Unavailable):
		case err != nil:
			report(wire.Critical, "Failure checking aliased node or service: "+err.Error())
		case node == nil:
			report(wire.Critical, fmt.Sprintf("Node %s could not be found", d.AliasNode))
		default:
			report(Alias(d, d.AliasNode, d.AliasService == "" || node.Services[d.AliasService] != nil, all))
		}
		if !retry.Sleep(ctx, retry.Jitter(aliasPause)) {
			return
		}
	}
}
