package main

// guides lists the links to related guides that the page of a kind shows. Entries are optional.
var guides = map[string][]string{
	"access":          {"[Authentication](../../traffic/authentication.md)", "[Authorization](../../traffic/authorization.md)", precedence},
	"backup-schedule": {"[Backup and restore](../../operations/backup.md)"},
	"certificate":     {"[TLS](../../traffic/tls.md)"},
	"config":          {"[Config schemas](../../guides/config-schemas.md)"},
	"consumer":        {"[Authentication](../../traffic/authentication.md)"},
	"fault":           {"[Fault injection](../../traffic/fault-injection.md)", precedence},
	"gateway":         {"[Gateways](../../traffic/gateways.md)", "[TLS](../../traffic/tls.md)"},
	"limit":           {"[Rate limits](../../traffic/rate-limits.md)", precedence},
	"placement":       {"[Federation](../../guides/federation.md)"},
	"resilience":      {"[Resilience](../../traffic/resilience.md)", "[Load balancing](../../traffic/load-balancing.md)", precedence},
	"route":           {"[Routes](../../traffic/routes.md)"},
	"schema":          {"[Config schemas](../../guides/config-schemas.md)"},
	"service":         {"[TLS](../../traffic/tls.md)"},
	"telemetry":       {"[Observability](../../traffic/observability.md)", precedence},
	"transform":       {"[Transforms](../../traffic/transforms.md)", precedence},
	"waf":             {"[Web application firewall](../../traffic/waf.md)", precedence},
}

const precedence = "[Policy precedence](../../traffic/policy-precedence.md)"
