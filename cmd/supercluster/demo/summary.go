package demo

import (
	"fmt"
	"strings"
)

// Summary describes a demo that is running.
type Summary struct {
	backends []*backend
	gateway  string
	// builtin is true if Envoy is missing.
	builtin bool
	// traffic is true if traffic was requested, and problem is the reason if there is none.
	traffic bool
	problem error
}

// Text says what is running and what to try next. cli is the start of a client command for the
// first region, such as "supercluster".
func (s Summary) Text(cli string) string {
	services := map[string]bool{}
	for _, b := range s.backends {
		services[b.Service] = true
	}
	lines := []string{fmt.Sprintf("Demo: a shop with %d services and %d instances on loopback. Two instances are unhealthy on purpose.",
		len(services), len(s.backends))}
	next := []string{cli + " service ls", cli + " lookup payments --explain", cli + " config history shop/checkout"}
	engine, start := "Envoy", fmt.Sprintf("proxy bootstrap %s --gateway %s > envoy.yaml && envoy -c envoy.yaml", proxyID, gatewayName)
	if s.builtin {
		engine, start = "The built-in proxy", fmt.Sprintf("proxy run %s --engine builtin --gateway %s", proxyID, gatewayName)
	}
	manual := fmt.Sprintf("  %s %s\n  curl http://%s/api/catalog", cli, start, s.gateway)
	switch {
	case !s.traffic:
		lines = append(lines, "Traffic is off. To send some yourself, start the gateway:", manual)
	case s.problem != nil:
		lines = append(lines, fmt.Sprintf("There is no traffic: %v. To start the gateway yourself, run:", s.problem), manual)
	default:
		lines = append(lines, fmt.Sprintf("%s serves it at http://%s and gets about %d requests per second (--demo-traffic=false turns this off).",
			engine, s.gateway, visitRate))
		next = append(next, cli+" traffic top", cli+" mesh graph", "curl http://"+s.gateway+"/api/payments")
	}
	return strings.Join(lines, "\n") + "\n\nNext:\n  " + strings.Join(next, "\n  ") + "\n"
}
