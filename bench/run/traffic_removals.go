package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"supercluster/test/testutil/procs"
)

// object is a part of Envoy's configuration, in JSON.
type object = map[string]any

// objectAt returns the object at a path of keys and indexes, or nil. The index -1 is the last element.
func objectAt(v any, path ...any) object {
	for _, step := range path {
		switch step := step.(type) {
		case string:
			parent, _ := v.(object)
			v = parent[step]
		case int:
			list, _ := v.([]any)
			if len(list) == 0 {
				return nil
			}
			v = list[(step+len(list))%len(list)]
		}
	}
	found, _ := v.(object)
	return found
}

// keepLast shortens a list to its last element.
func keepLast(o object, key string) { o[key] = []any{objectAt(o, key, -1)} }

// removal takes a default feature out of a filter chain that contains its routes. Most have no switch in the product.
type removal struct {
	name  string
	apply func(chain object)
}

func removals() []removal {
	manager := func(chain object) object { return objectAt(chain, "filters", -1, "typed_config") }
	host := func(chain object) object { return objectAt(manager(chain), "route_config", "virtual_hosts", 0) }
	set := func(key string, value any) func(object) { return func(c object) { manager(c)[key] = value } }
	return []removal{
		{"feature: statistics of routes and services", func(c object) { objectAt(manager(c), "http_filters", -1, "typed_config")["dynamic_stats"] = false }},
		{"feature: statistics of routes", func(c object) { delete(objectAt(host(c), "routes", -1), "stat_prefix") }},
		{"feature: request ID", set("generate_request_id", false)},
		{"feature: client address headers", set("use_remote_address", false)},
		{"feature: removal of identity headers", func(c object) { delete(objectAt(manager(c), "route_config"), "internal_only_headers") }},
		{"feature: path normalization", set("normalize_path", false)},
		{"feature: idle timeout of requests", set("stream_idle_timeout", "0s")},
		{"feature: timeout for request headers", set("request_headers_timeout", "0s")},
		{"feature: retries", func(c object) {
			keepLast(host(c), "routes")
			delete(host(c), "retry_policy")
			delete(objectAt(host(c), "routes", 0, "route"), "retry_policy")
		}},
		{"feature: disabled filters", func(c object) {
			filters, _ := manager(c)["http_filters"].([]any)
			manager(c)["http_filters"] = slices.DeleteFunc(filters, func(f any) bool { return objectAt(f)["disabled"] == true })
		}},
		{"feature: name of the listener", func(c object) { keepLast(c, "filters") }},
	}
}

// defaultFeatures starts an Envoy with static copies of our HTTP listener: one for each removal, and two that are
// unchanged. Their difference is the error of the measurement.
func (s proxySetup) defaultFeatures(ctx context.Context, ours runningProxy) (all []comparison, err error) {
	if err := ours.target(proxyLoad{path: "/"}).await(ctx, ours.name); err != nil {
		return nil, err
	}
	bootstrap, listener, err := staticCopy(ctx, ours.admin)
	if err != nil {
		return nil, err
	}
	features := removals()
	ports, err := procs.FreePorts(len(features) + 2)
	if err != nil {
		return nil, err
	}
	var listeners []any
	for n, port := range ports {
		var l object
		if err := json.Unmarshal(listener, &l); err != nil {
			return nil, err
		}
		if n < len(features) {
			before := fmt.Sprint(l)
			if features[n].apply(objectAt(l, "filter_chains", 0)); before == fmt.Sprint(l) {
				return nil, fmt.Errorf("%s: the listener does not have it", features[n].name)
			}
		}
		l["name"], objectAt(l, "address", "socket_address")["port_value"] = fmt.Sprint(n), port
		listeners = append(listeners, l)
	}
	objectAt(bootstrap, "static_resources")["listeners"] = listeners
	config, err := json.Marshal(bootstrap)
	if err != nil {
		return nil, err
	}
	envoy, err := procs.StartEnvoy(s.group, "static-copy", s.envoy, string(config))
	for n, f := range append(features, removal{name: "no difference"}) {
		all = append(all, comparison{f.name, without, plainTarget(envoy, ports[len(ports)-1]), plainTarget(envoy, ports[n])})
	}
	return all, err
}

// staticCopy reads the configuration of our Envoy. It returns a bootstrap with its cluster, and the JSON of
// its HTTP listener with the routes.
func staticCopy(ctx context.Context, admin string) (bootstrap object, listener []byte, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+admin+"/config_dump?include_eds", nil)
	if err != nil {
		return nil, nil, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, nil, err
	}
	defer response.Body.Close()
	var dump struct{ Configs []object }
	if err := json.NewDecoder(response.Body).Decode(&dump); err != nil {
		return nil, nil, err
	}
	sections := object{}
	for _, c := range dump.Configs {
		maps.Copy(sections, c)
	}
	l, routes := objectAt(sections, "dynamic_listeners", 0, "active_state", "listener"), objectAt(sections, "dynamic_route_configs", 0, "route_config")
	cluster, endpoints := objectAt(sections, "dynamic_active_clusters", 0, "cluster"), objectAt(sections, "dynamic_endpoint_configs", 0, "endpoint_config")
	for _, resource := range []object{l, routes, cluster, endpoints} {
		if resource == nil {
			return nil, nil, errors.New("the configuration of our Envoy is incomplete")
		}
		delete(resource, "@type")
	}
	chain := objectAt(l, "filter_chains", 0)
	manager := objectAt(chain, "filters", -1, "typed_config")
	delete(l, "listener_filters") // either listener of the gateway can be the first
	delete(chain, "transport_socket")
	delete(manager, "rds")
	delete(routes, "vhds")
	delete(cluster, "eds_cluster_config")
	manager["route_config"], cluster["type"], cluster["load_assignment"] = routes, "STATIC", endpoints
	listener, err = json.Marshal(l)
	return object{"stats_config": objectAt(sections, "bootstrap", "stats_config"), "static_resources": object{"clusters": []any{cluster}}}, listener, err
}
