package server

// sample is a valid request for the authorization matrix. Every method needs at least one.
type sample struct {
	// method is SERVICE/METHOD without the package, optionally followed by a space and a label. A path
	// that starts with a slash is requested over HTTP only. The label "(invalid ..." permits that error.
	method string
	// request is JSON, in which $T stands for the tenant that the call is aimed at.
	request string
	// check, if set, holds the arguments of `rbac check` that must give the same decision.
	check string
}

const (
	inTenant    = `"tenant":"$T"`
	webInstance = inTenant + `,"service":"web","address":"192.0.2.2","port":80`
	webRoute    = inTenant + `,"name":"web-new","hosts":["new.example"]`
	webPolicy   = inTenant + `,"timeouts":{"total":"5s"}`
	webLimits   = inTenant + `,"name":"web/limits"`
	envoyNode   = `"node":{"id":"edge","metadata":{"sc.role":"edge","sc.listen":"127.0.0.1:80","sc.tenant":"$T"}}`
	clusters    = `"type_url":"type.googleapis.com/envoy.config.cluster.v3.Cluster"`
)

// samples run in this order, the reads before the writes. Each write runs once for every caller and
// protocol, so it may find its record deleted or already created.
var samples = []sample{
	{"/healthz", ``, ""},
	{"/readyz", ``, ""},
	{"/openapi.yaml", ``, ""},
	{"/metrics", ``, "get cluster"},

	{"TenantService/CreateTenant", `{"tenant":{"name":"new"}}`, "create tenant new"},
	{"TenantService/ListTenants", `{}`, ""},
	{"TenantService/DeleteTenant", `{"name":"$T"}`, "delete tenant shop"},
	{"TenantService/CreateNamespace", `{"namespace":{` + inTenant + `,"name":"new"}}`, "create namespace new"},
	{"TenantService/ListNamespaces", `{` + inTenant + `}`, ""},
	{"TenantService/DeleteNamespace", `{` + inTenant + `,"name":"new"}`, "delete namespace new"},

	{"RegistryService/RegisterInstance", `{"instance":{` + webInstance + `}}`, "put instance web/192.0.2.2-80"},
	{"RegistryService/RegisterInstance db", `{"instance":{` + inTenant + `,"service":"db","id":"a","address":"192.0.2.2","port":80}}`, "put instance db/a"},
	{"RegistryService/RegisterInstance auth", `{"instance":{` + inTenant + `,"service":"supercluster-auth","id":"a","address":"192.0.2.2","port":80}}`, "put instance supercluster-auth/a"},
	{"RegistryService/DeregisterInstance", `{` + inTenant + `,"service":"web","id":"a"}`, "delete instance web/a"},
	{"RegistryService/Heartbeat", `{"targets":[{` + inTenant + `,"service":"web","instance":"a"}]}`, "heartbeat instance web/a"},
	{"RegistryService/Heartbeat web and db", `{"targets":[{` + inTenant + `,"service":"web","instance":"a"},{` + inTenant + `,"service":"db","instance":"a"}]}`, ""},
	{"RegistryService/PutService", `{"service":{` + inTenant + `,"name":"web"}}`, "put service web"},
	{"RegistryService/GetService", `{` + inTenant + `,"name":"web"}`, "get service web"},
	{"RegistryService/GetService db", `{` + inTenant + `,"name":"db"}`, "get service db"},
	{"RegistryService/ListServices", `{` + inTenant + `}`, "list service"},
	{"RegistryService/ListServices of all namespaces", `{` + inTenant + `,"all_namespaces":true}`, ""},
	{"RegistryService/DeleteService", `{` + inTenant + `,"name":"web-old"}`, "delete service web-old"},
	{"RegistryService/ListInstances", `{` + inTenant + `,"service":"web"}`, "list instance web"},
	{"RegistryService/PutRoute", `{"route":{` + webRoute + `,"service":"web"}}`, "put route web-new"},
	{"RegistryService/PutRoute backend in prod", `{"route":{` + webRoute + `,"backends":[{"service":"db","namespace":"prod"}]}}`, ""},
	{"RegistryService/PutRoute mirror in prod", `{"route":{` + webRoute + `,"service":"web","mirror":{"service":"db","namespace":"prod"}}}`, ""},
	{"RegistryService/GetRoute", `{` + inTenant + `,"name":"web"}`, "get route web"},
	{"RegistryService/ListRoutes", `{` + inTenant + `}`, "list route"},
	{"RegistryService/DeleteRoute", `{` + inTenant + `,"name":"web-new"}`, "delete route web-new"},
	{"RegistryService/Lookup", `{` + inTenant + `,"service":"web"}`, "discover service web"},
	{"RegistryService/Explain", `{` + inTenant + `,"service":"web"}`, ""},
	{"RegistryService/ExplainRoute", `{` + inTenant + `,"host":"db.example"}`, ""},

	{"ConfigService/PutConfig", `{"config":{` + webLimits + `,"value":"Mg=="}}`, "put config web/limits"},
	{"ConfigService/PutConfig db", `{"config":{` + inTenant + `,"name":"db/password"}}`, "put config db/password"},
	{"ConfigService/PutConfig in prod", `{"config":{` + webLimits + `,"namespace":"prod"}}`, ""},
	{"ConfigService/GetConfig", `{` + webLimits + `}`, "get config web/limits"},
	{"ConfigService/ListConfigs", `{` + inTenant + `,"prefix":"web/"}`, "list config web/"},
	{"ConfigService/ListConfigs prefix web", `{` + inTenant + `,"prefix":"web"}`, "list config web"},
	{"ConfigService/DeleteConfig", `{` + inTenant + `,"name":"web/old"}`, "delete config web/old"},
	{"ConfigService/ListConfigHistory", `{` + webLimits + `}`, "list config web/limits"},
	{"ConfigService/RollbackConfig", `{` + webLimits + `,"to_revision":2}`, "put config web/limits"},
	{"ConfigService/Txn", `{` + inTenant + `,"then":[{"put":{"name":"web/a"}},{"get":{"name":"web/limits"}}]}`, ""},
	{"ConfigService/Txn empty", `{` + inTenant + `}`, ""},
	{"ConfigService/Txn compares db", `{` + inTenant + `,"compare":[{"name":"db/password","target":"TARGET_VALUE","value":"MQ=="}],"then":[{"put":{"name":"web/a"}}]}`, ""},
	{"ConfigService/Txn else gets db", `{` + inTenant + `,"then":[{"put":{"name":"web/a"}}],"else":[{"get":{"name":"db/password"}}]}`, ""},
	{"ConfigService/Txn deletes db", `{` + inTenant + `,"then":[{"put":{"name":"web/a"}},{"delete":{"name":"db/old"}}]}`, ""},

	{"ResourceService/PutResource", `{"resource":{"resilience":{` + webPolicy + `,"name":"web-route","target":{"kind":"TARGET_KIND_ROUTE","name":"web"}}}}`, "put resilience web-route"},
	{"ResourceService/PutResource tenant policy", `{"resource":{"resilience":{` + webPolicy + `,"name":"web-all","target":{"kind":"TARGET_KIND_TENANT"}}}}`, "put resilience web-all"},
	{"ResourceService/PutResource role", `{"resource":{"role":{` + inTenant + `,"name":"new","rules":[{"verbs":["get"],"kinds":["config"]}]}}}`, "put role new"},
	{"ResourceService/PutResource region-wide binding", `{"resource":{"binding":{"tenant":"*","name":"new","roles":["reader"],"subjects":[{"token":"new"}]}}}`, ""},
	{"ResourceService/PutResource tenant", `{"resource":{"tenant":{"name":"$T"}}}`, "put tenant shop"},
	{"ResourceService/PutResource backup schedule", `{"resource":{"backup_schedule":{"name":"daily","to":"/backups","every":"86400s"}}}`, "put backup-schedule daily"},
	{"ResourceService/CheckResources", `{"documents":[{"resource":{"route":{` + webRoute + `,"service":"web"}}}]}`, ""},
	{"ResourceService/CheckResources instance", `{"documents":[{"instance":{` + webInstance + `}}]}`, ""},
	{"ResourceService/CheckResources gateway that serves", `{"documents":[{"resource":{"gateway":{"tenant":"shop","name":"edge","proxies":["*"],"listeners":[{"name":"http","port":80}],"serves":[{"tenant":"$T","namespace":"none","hosts":["a.example"]}]}}}]}`, ""},
	{"ResourceService/ApplyResources", `{"documents":[{"resource":{"route":{` + webRoute + `,"service":"web"}}},{"instance":{` + webInstance + `}}]}`, ""},
	{"ResourceService/ApplyResources web and db", `{"documents":[{"resource":{"config":{` + webLimits + `}}},{"resource":{"config":{` + inTenant + `,"name":"db/password"}}}]}`, ""},
	{"ResourceService/GetResource", `{` + inTenant + `,"kind":"route","name":"web"}`, "get route web"},
	{"ResourceService/GetResource tenant", `{"kind":"tenant","name":"$T"}`, "get tenant shop"},
	{"ResourceService/GetResource role", `{` + inTenant + `,"kind":"role","name":"web"}`, "get role web"},
	{"ResourceService/ListResources", `{` + inTenant + `,"kind":"route","prefix":"web-"}`, "list route web-*"},
	{"ResourceService/ListResources tenants", `{"tenant":"shop","kind":"tenant"}`, "list tenant"},
	{"ResourceService/ListResources namespaces", `{` + inTenant + `,"kind":"namespace"}`, "list namespace"},
	{"ResourceService/ListResources bindings", `{` + inTenant + `,"kind":"binding"}`, "list binding"},
	{"ResourceService/DeleteResource", `{` + inTenant + `,"kind":"route","name":"web-new"}`, "delete route web-new"},
	{"ResourceService/ListResourceHistory", `{` + inTenant + `,"kind":"route","name":"web"}`, ""},
	{"ResourceService/RollbackResource", `{` + inTenant + `,"kind":"route","name":"web","to_revision":2}`, "put route web"},
	{"ResourceService/WatchResources", `{` + inTenant + `,"kind":"route","from_revision":1}`, "watch route"},
	{"ResourceService/WatchResources tenants", `{"tenant":"shop","kind":"tenant","from_revision":1}`, "watch tenant"},
	{"ResourceService/WatchResources tenants with a prefix", `{"kind":"tenant","prefix":"$T","from_revision":1}`, "watch tenant shop*"},
	{"ResourceService/WatchResources namespaces", `{` + inTenant + `,"kind":"namespace","from_revision":1}`, "watch namespace"},
	{"ResourceService/WatchResources bindings", `{` + inTenant + `,"kind":"binding","from_revision":1}`, "watch binding"},
	{"WatchService/Watch", `{` + inTenant + `,"kind":"KIND_CONFIG","prefix":"web/","from_revision":1}`, "watch config web/*"},
	{"WatchService/Watch all kinds", `{` + inTenant + `,"prefix":"web/","from_revision":1}`, ""},
	{"WatchService/Watch all namespaces", `{` + inTenant + `,"kind":"KIND_CONFIG","prefix":"web/","from_revision":1,"all_namespaces":true}`, ""},
	{"BrowseService/WatchChanges", `{}`, ""},
	{"BrowseService/Search", `{"query":"a","limit":50}`, ""},

	// These methods only convert the request, so they are not aimed at a tenant.
	{"DocumentService/ListKinds", `{}`, ""},
	{"DocumentService/ParseDocuments", `{"text":"{kind: service, name: web}"}`, ""},
	{"DocumentService/FormatResources", `{"resources":[{"route":{"name":"web"}}]}`, ""},

	{"RBACService/CreateToken", `{` + inTenant + `,"name":"new"}`, "create token new"},
	{"RBACService/ListTokens", `{` + inTenant + `}`, "list token"},
	{"RBACService/RevokeToken", `{` + inTenant + `,"name":"new"}`, "delete token new"},
	{"RBACService/WhoAmI", `{}`, ""},
	{"RBACService/CheckAccess", `{"verb":"get","kind":"config"}`, ""},
	{"RBACService/CheckAccess of another subject", `{` + inTenant + `,"verb":"get","kind":"config","subjects":[{"token":"reader"}]}`, "list binding"},
	{"RBACService/BatchCheckAccess", `{"checks":[{"verb":"get","kind":"config"}]}`, ""},
	{"LoginService/PutIssuer", `{"issuer":{"name":"corp","url":"https://id.example","audiences":["sc"]}}`, "put issuer corp"},
	{"LoginService/GetIssuer", `{"name":"corp"}`, "get issuer corp"},
	{"LoginService/ListIssuers", `{}`, "list issuer"},
	{"LoginService/DeleteIssuer", `{"name":"corp"}`, "delete issuer corp"},
	{"LoginService/ListLoginProviders", `{}`, ""},
	{"LoginService/Login with a bad JWT", `{"jwt":"a.b.c"}`, ""},
	{"LoginService/StartBrowserLogin (invalid without PKCE)", `{"issuer":"corp"}`, ""},
	{"LoginService/FinishBrowserLogin (invalid without a code)", `{"issuer":"corp"}`, ""},
	{"LoginService/Logout (invalid without a login)", `{}`, ""},
	{"QuotaService/GetTenantQuota", `{` + inTenant + `}`, ""},
	{"QuotaService/SetTenantQuota", `{` + inTenant + `,"max_entries":100000}`, "admin tenant shop"},
	{"AuditService/ListAuditEntries", `{` + inTenant + `}`, "list audit"},
	{"AuditService/ListAuditEntries of the caller's tenant", `{}`, ""},
	{"AuditService/ListAuditEntries of all tenants", `{"tenant":"*"}`, ""},
	{"AuditService/VerifyAuditLog", `{}`, ""},

	{"ConsumerService/FollowConsumers", `{}`, ""},
	{"BackupService/ListScheduleStatus", `{}`, "get cluster"},
	{"FlagService/EvaluateFlag", `{` + inTenant + `,"name":"web"}`, "get flag web"},
	{"FlagService/EvaluateFlags", `{` + inTenant + `}`, ""},
	{"WebhookService/ListWebhookStatus", `{` + inTenant + `}`, "list webhook"},
	{"WebhookService/TestWebhook", `{` + inTenant + `,"name":"deploys"}`, "put webhook deploys"},
	{"MemberService/AddMember", `{"name":"n3"}`, "admin cluster"},
	{"MemberService/PromoteMember", `{"name":"n3"}`, "admin cluster"},
	{"MemberService/RemoveMember", `{"name":"n3"}`, "admin cluster"},
	{"MemberService/FinishUpgrade", `{}`, "admin cluster"},
	{"ClusterService/GetStatus", `{}`, ""},
	{"ClusterService/GetStatus state hash", `{"state_hash":true}`, "admin cluster"},
	{"ClusterService/ListServers", `{}`, ""},
	{"ClusterService/ListMembers", `{}`, "list cluster"},
	{"DoctorService/Diagnose", `{}`, "list cluster"},
	{"ClusterService/Compact", `{"revision":1}`, "admin cluster"},
	{"ClusterService/Backup", `{}`, "admin cluster"},

	{"FederationService/GetFederation", `{}`, "get federation"},
	{"FederationService/ListLinks", `{}`, "list federation"},
	{"FederationService/ListChannels", `{}`, "list federation"},
	{"FederationService/PutChannel", `{"channel":{"class":"config"}}`, "put federation"},
	{"FederationService/Verify", `{}`, "get federation"},
	{"FederationService/PutImport", `{"region":"dc2"}`, "put federation"},
	{"FederationService/ListQuarantine", `{}`, "list federation"},
	{"FederationService/CreateInvitation", `{}`, "create region"},
	{"FederationService/AcceptInvitation", `{"invitation":{"region":"dc2"}}`, "create region"},
	{"FederationService/ListPeers", `{}`, "list region"},
	{"FederationService/RemovePeer", `{"region":"dc3"}`, "delete region dc3"},
	{"FederationService/SetRegionCost", `{"region":"dc2"}`, "admin region"},
	{"FederationService/RenameRegion", `{"name":"dc1"}`, "admin region"},
	{"FederationService/Unfence", `{}`, "admin region"},
	{"FederationService/LinkTenant", `{` + inTenant + `,"region":"dc2","remote":"shop"}`, "admin tenant shop"},
	{"FederationService/PutPlacement", `{"placement":{` + inTenant + `,"namespace":"prod","prefix":"web/","home":"dc1"}}`, "put placement web/"},
	{"FederationService/DeletePlacement", `{` + inTenant + `,"namespace":"prod","prefix":"web/"}`, "delete placement web/"},
	{"FederationService/ListPlacements", `{` + inTenant + `}`, "list placement"},
	{"FederationService/ListPlacements of all tenants", `{}`, ""},
	{"AdoptionService/Adopt", `{"placement":{` + inTenant + `,"home":"dc1"}}`, "put placement"},
	{"AdoptionService/ListSuperseded", `{` + inTenant + `}`, "list placement"},
	{"AdoptionService/DiscardSuperseded", `{` + inTenant + `}`, "delete placement"},

	{"RolloutService/ListRollouts", `{` + inTenant + `}`, ""},
	{"RolloutService/ListRollouts of one policy", `{` + inTenant + `,"kind":"resilience","name":"web"}`, ""},
	{"RolloutService/ControlRollout", `{` + inTenant + `,"kind":"resilience","name":"web","action":"ROLLOUT_ACTION_STOP"}`, "put resilience web"},
	{"ProxyService/ListProxies", `{}`, ""},
	{"ProxyService/GetProxy", `{"id":"edge"}`, ""},
	{"ProxyService/ListTraffic", `{` + inTenant + `}`, "list proxy"},
	{"ProxyService/ListTraffic of all tenants", `{}`, ""},
	{"TrafficHistoryService/GetTrafficHistory", `{` + inTenant + `,"name":"web"}`, "list proxy"},
	{"ProxyService/ListTrafficStatus", `{` + inTenant + `,"kind":"route","name":"web"}`, ""},
	{"ProxyService/PreviewTraffic", `{"resources":[{"route":{` + webRoute + `,"service":"web"}}]}`, ""},
	{"ProxyService/MakeBootstrap", `{}`, "discover bootstrap"},
	{"FirewallService/ReportFirewallEvents", `{"events":[{` + inTenant + `,"namespace":"default"}]}`, "discover xds"},
	{"FirewallService/ListFirewallEvents", `{` + inTenant + `}`, "list proxy"},
	{"FirewallService/ListFirewallEvents of all tenants", `{}`, ""},

	{"AggregatedDiscoveryService/StreamAggregatedResources", `{` + envoyNode + `,` + clusters + `}`, "discover xds edge"},
	{"AggregatedDiscoveryService/DeltaAggregatedResources", `{` + envoyNode + `,` + clusters + `}`, "discover xds edge"},
	{"MetricsService/StreamMetrics", `{"identifier":{` + envoyNode + `}}`, "discover xds edge"},
	// The rival may count requests for the shop because its gateway serves the shop.
	{"RateLimitService/ShouldRateLimit", `{"descriptors":[{"entries":[{"key":"rule","value":"$T;default;api;1000;1000;1000;;"}]}]}`, ""},
	{"ExternalProcessor/Process", `{"request_headers":{}}`, ""}, // the tenant is in the metadata
	{"Health/Check", `{}`, ""},
	{"Health/List", `{}`, ""},
	{"Health/Watch", `{}`, ""},
	{"v1.ServerReflection/ServerReflectionInfo", `{"list_services":"*"}`, ""},
	{"v1alpha.ServerReflection/ServerReflectionInfo", `{"list_services":"*"}`, ""},
}
