package router

import "supercluster/proxy/internal/known"

// implemented lists what the router reads. Add a field here only together with its implementation.
var implemented = known.Fields{
	"envoy.config.route.v3.RouteConfiguration": "name vhds ignore_port_in_host_matching internal_only_headers",
	"envoy.config.route.v3.VirtualHost":        "name domains routes retry_policy response_headers_to_remove metadata",
	"envoy.config.route.v3.Route":              "name match route redirect direct_response stat_prefix metadata response_headers_to_add typed_per_filter_config",

	"envoy.config.route.v3.RouteMatch":            "prefix path safe_regex path_separated_prefix headers query_parameters filter_state",
	"envoy.config.route.v3.HeaderMatcher":         "name string_match present_match invert_match treat_missing_header_as_empty",
	"envoy.config.route.v3.QueryParameterMatcher": "name string_match",
	"envoy.type.matcher.v3.StringMatcher":         "exact prefix contains safe_regex",
	"envoy.type.matcher.v3.RegexMatcher":          "regex",
	"envoy.type.matcher.v3.FilterStateMatcher":    "key string_match address_match",

	"envoy.config.route.v3.RouteAction": `cluster weighted_clusters timeout idle_timeout retry_policy hedge_policy hash_policy
		request_mirror_policies prefix_rewrite regex_rewrite host_rewrite_literal upgrade_configs`,
	"envoy.config.route.v3.RouteAction.UpgradeConfig":       "upgrade_type",
	"envoy.config.route.v3.WeightedCluster":                 "clusters use_hash_policy",
	"envoy.config.route.v3.WeightedCluster.ClusterWeight":   "name weight typed_per_filter_config",
	"envoy.config.route.v3.RouteAction.RequestMirrorPolicy": "cluster runtime_fraction disable_shadow_host_suffix_append",
	"envoy.config.route.v3.RouteAction.HashPolicy":          "header cookie connection_properties terminal",
	"envoy.config.route.v3.RouteAction.HashPolicy.Header":   "header_name",
	"envoy.config.route.v3.RouteAction.HashPolicy.Cookie":   "name ttl path",

	"envoy.config.route.v3.RetryPolicy": `retry_on num_retries per_try_timeout retry_priority retry_host_predicate
		host_selection_retry_max_attempts retriable_status_codes retriable_headers retry_back_off`,
	"envoy.config.route.v3.RetryPolicy.RetryBackOff": "base_interval",
	"envoy.config.route.v3.HedgePolicy":              "hedge_on_per_try_timeout",

	"envoy.config.route.v3.RedirectAction":       "scheme_redirect host_redirect port_redirect path_redirect prefix_rewrite regex_rewrite response_code strip_query",
	"envoy.config.route.v3.DirectResponseAction": "status body",
	"envoy.config.core.v3.DataSource":            "inline_string",
	"envoy.config.core.v3.HeaderValueOption":     "header append_action",
	"envoy.config.core.v3.HeaderValue":           "key value",

	"supercluster.v1.BuiltinRoute": "host_template location_template query trace_percent persistent_cookie",
	"supercluster.v1.Transform":    "request response cors compress max_body_size forward_body buffer_responses",
	"supercluster.v1.Rewrite":      "regex substitution drop_query append_query",
}
