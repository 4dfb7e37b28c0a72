package main

// guides lists the links to related guides that the page of a kind shows. Entries are optional.
var guides = map[string][]string{
	"access":          {"[Require API keys or JWTs](../../guides/api-keys-and-jwt.md)", "[Authentication](../../traffic/authentication.md)", "[Authorization](../../traffic/authorization.md)", precedence},
	"backup-schedule": {"[Backup and restore](../../operations/backup.md)"},
	"binding":         {roles},
	"role":            {roles},
	"certificate":     {"[Serve HTTPS](../../guides/https-gateway.md)", "[TLS](../../traffic/tls.md)"},
	"config":          {"[Store application configuration](../../guides/configuration-store.md)", "[Config schemas](../../guides/config-schemas.md)"},
	"consumer":        {"[Require API keys or JWTs](../../guides/api-keys-and-jwt.md)", "[Authentication](../../traffic/authentication.md)"},
	"discovery":       {"[Follow another registry](../../migration/discovery.md)"},
	"fault":           {"[Fault injection](../../traffic/resilience.md#fault-injection)", precedence},
	"flag":            {"[Use feature flags](../../guides/feature-flags.md)", "[Flag evaluation](../flag-evaluation.md)"},
	"frontend":        {"[Sidecars](../../traffic/sidecars.md)", "[Virtual addresses](../dns.md#virtual-addresses)"},
	"gateway":         {"[Serve HTTPS](../../guides/https-gateway.md)", "[Gateways](../../traffic/gateways.md)", "[TLS](../../traffic/tls.md)"},
	"instance":        {"[Service discovery](../../guides/service-discovery.md)"},
	"intention":       {"[Intentions](../../traffic/intentions.md)", "[Service mesh quick start](../../getting-started/service-mesh.md)"},
	"failover":        {"[Global load balancing](../../traffic/global-load-balancing.md)"},
	"mesh":            {"[Sidecars](../../traffic/sidecars.md)", "[Intentions](../../traffic/intentions.md)"},
	"limit":           {"[Limit request rates](../../guides/rate-limiting.md)", "[Rate limits](../../traffic/rate-limits.md)", precedence},
	"placement":       {"[Federation](../../guides/federation.md)"},
	"resilience":      {"[Resilience](../../traffic/resilience.md)", "[Load balancing](../../traffic/load-balancing.md)", precedence},
	"route":           {"[Release a canary](../../guides/canary-release.md)", "[Routes](../../traffic/routes.md)"},
	"schema":          {"[Config schemas](../../guides/config-schemas.md)"},
	"service":         {"[Service discovery](../../guides/service-discovery.md)", "[TLS](../../traffic/tls.md)"},
	"telemetry":       {"[Observability](../../traffic/observability.md)", precedence},
	"transform":       {"[Transforms](../../traffic/transforms.md)", precedence},
	"waf":             {"[Block attacks with the firewall](../../guides/firewall.md)", "[Web application firewall](../../traffic/waf.md)", precedence},
	"webhook":         {"[Send changes to a webhook](../../guides/webhooks.md)"},
}

const precedence = "[Policy precedence](../../traffic/policy-precedence.md)"

const roles = "[Roles and bindings](../../guides/roles.md)"
