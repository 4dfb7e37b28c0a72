package native

import (
	"log/slog"
	"slices"

	"google.golang.org/grpc"

	"supercluster/api/browse"
	"supercluster/api/core"
	"supercluster/api/discovery"
	"supercluster/api/document"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/rpc"
	"supercluster/federation/drain/drainapi"
	"supercluster/region/record"
	"supercluster/registry/access"
)

// Services returns the services of the native API.
func (api *API) Services() []rpc.Service {
	all := make([]rpc.Service, len(services))
	for i, d := range services {
		all[i] = rpc.Service{Desc: d.desc, Impl: d.impl(api), HTTP: d.http, Methods: slices.Clone(d.methods)}
	}
	providers := &discovery.Service{Core: api.core, Views: api.cfg.Views, Runner: api.cfg.Discovery}
	all = append(all, providers.Describe(), api.overrideService(), api.readinessService(), api.moveService().Describe())
	all = append(all, api.timelineService(), api.applySets().Describe())
	all = append(all, (&drainapi.Service{Drains: api.cfg.Drains, Views: api.cfg.Views, AskLeader: api.askLeader}).Describe())
	return append(all, api.cfg.Keys.Services()...)
}

// services lists the native services other than those of packages kv and discovery. The gRPC server, the HTTP gateway,
// request validation, metrics and authorization are all derived from the list. Each RPC needs a row,
// which is checked before the request is decoded. Its handler authorizes again for the specific resource.
var services = []serviceEntry{
	{
		desc: &pb.TenantService_ServiceDesc,
		impl: func(api *API) any { return tenantService{api: api} },
		http: rpc.Gateway(pb.RegisterTenantServiceHandlerClient, pb.NewTenantServiceClient),
		methods: []rpc.Method{
			rpc.Row("CreateTenant", access.VerbCreate, access.KindTenant, core.ClassWrite, rpc.Small, slog.LevelInfo),
			rpc.Row("ListTenants", access.VerbList, access.KindTenant, core.ClassRead, rpc.Small, slog.LevelDebug).OrAnyRole(),
			rpc.Row("DeleteTenant", access.VerbDelete, access.KindTenant, core.ClassWrite, rpc.Small, slog.LevelInfo),
			rpc.Row("CreateNamespace", access.VerbCreate, access.KindNamespace, core.ClassWrite, rpc.Small, slog.LevelInfo),
			rpc.Row("ListNamespaces", access.VerbList, access.KindNamespace, core.ClassRead, rpc.Small, slog.LevelDebug).OrAnyRole(),
			rpc.Row("DeleteNamespace", access.VerbDelete, access.KindNamespace, core.ClassWrite, rpc.Small, slog.LevelInfo),
		},
	},
	{
		desc: &pb.QuotaService_ServiceDesc,
		impl: func(api *API) any { return quotaService{api: api} },
		http: rpc.Gateway(pb.RegisterQuotaServiceHandlerClient, pb.NewQuotaServiceClient),
		methods: []rpc.Method{
			rpc.Row("GetTenantQuota", access.VerbGet, access.KindSelf, core.ClassRead, rpc.Small, slog.LevelDebug),
			rpc.Row("SetTenantQuota", access.VerbAdmin, access.KindTenant, core.ClassWrite, rpc.Small, slog.LevelInfo),
		},
	},
	{
		desc: &pb.RegistryService_ServiceDesc,
		impl: func(api *API) any { return registryService{api: api} },
		http: rpc.Gateway(pb.RegisterRegistryServiceHandlerClient, pb.NewRegistryServiceClient),
		methods: []rpc.Method{
			rpc.Row("RegisterInstance", access.VerbPut, access.KindInstance, core.ClassWrite, rpc.Medium, slog.LevelInfo),
			rpc.Row("DeregisterInstance", access.VerbDelete, access.KindInstance, core.ClassWrite, rpc.Small, slog.LevelInfo),
			rpc.Row("SetMaintenance", access.VerbPut, access.KindInstance, core.ClassWrite, rpc.Small, slog.LevelInfo),
			rpc.Row("Heartbeat", access.VerbHeartbeat, access.KindInstance, core.ClassRead, rpc.Batch, slog.LevelDebug),
			rpc.Row("PutService", access.VerbPut, access.KindService, core.ClassWrite, rpc.Medium, slog.LevelInfo),
			rpc.Row("GetService", access.VerbGet, access.KindService, core.ClassRead, rpc.Small, slog.LevelDebug),
			rpc.Row("ListServices", access.VerbList, access.KindService, core.ClassRead, rpc.Small, slog.LevelDebug),
			rpc.Row("DeleteService", access.VerbDelete, access.KindService, core.ClassWrite, rpc.Small, slog.LevelInfo),
			rpc.Row("ListInstances", access.VerbList, access.KindInstance, core.ClassRead, rpc.Small, slog.LevelDebug).Or(access.VerbPut),
			rpc.Row("PutRoute", access.VerbPut, access.KindRoute, core.ClassWrite, rpc.Medium, slog.LevelInfo),
			rpc.Row("GetRoute", access.VerbGet, access.KindRoute, core.ClassRead, rpc.Small, slog.LevelDebug),
			rpc.Row("ListRoutes", access.VerbList, access.KindRoute, core.ClassRead, rpc.Small, slog.LevelDebug),
			rpc.Row("DeleteRoute", access.VerbDelete, access.KindRoute, core.ClassWrite, rpc.Small, slog.LevelInfo),
			rpc.Row("Lookup", access.VerbDiscover, access.KindService, core.ClassRead, rpc.Small, slog.LevelDebug),
			rpc.Row("Explain", access.VerbGet, access.KindService, core.ClassRead, rpc.Small, slog.LevelDebug),
			rpc.Row("ExplainRoute", access.VerbList, access.KindRoute, core.ClassRead, rpc.Medium, slog.LevelDebug),
		},
	},
	{
		desc: &pb.ConfigService_ServiceDesc,
		impl: func(api *API) any { return configService{api: api} },
		http: rpc.Gateway(pb.RegisterConfigServiceHandlerClient, pb.NewConfigServiceClient),
		// Config writes are frequent, so they are logged at debug level. The history of an entry is its audit trail.
		methods: []rpc.Method{
			rpc.Row("PutConfig", access.VerbPut, access.KindConfig, core.ClassWrite, rpc.OneValue, slog.LevelDebug).Or(access.VerbCreate),
			rpc.Row("GetConfig", access.VerbGet, access.KindConfig, core.ClassRead, rpc.Small, slog.LevelDebug),
			rpc.Row("ListConfigs", access.VerbList, access.KindConfig, core.ClassRead, rpc.Small, slog.LevelDebug),
			rpc.Row("DeleteConfig", access.VerbDelete, access.KindConfig, core.ClassWrite, rpc.Small, slog.LevelDebug),
			rpc.Row("ListConfigHistory", access.VerbList, access.KindConfig, core.ClassRead, rpc.Small, slog.LevelDebug),
			rpc.Row("RollbackConfig", access.VerbPut, access.KindConfig, core.ClassWrite, rpc.Small, slog.LevelInfo),
			rpc.Row("Txn", access.VerbPut, access.KindConfig, core.ClassWrite, rpc.LogEntry, slog.LevelDebug).Or(access.VerbDelete),
		},
	},
	{
		desc: &pb.ResourceService_ServiceDesc,
		impl: func(api *API) any { return resourceService{api: api} },
		http: rpc.Gateway(pb.RegisterResourceServiceHandlerClient, pb.NewResourceServiceClient),
		// The kind depends on the request.
		methods: []rpc.Method{
			rpc.Row("PutResource", access.VerbPut, nil, core.ClassWrite, rpc.OneValue, slog.LevelDebug).Or(access.VerbCreate),
			rpc.Row("CheckResources", access.VerbGet, nil, core.ClassRead, rpc.Batch, slog.LevelDebug).Or(access.VerbPut),
			rpc.Row("ApplyResources", access.VerbPut, nil, core.ClassWrite, rpc.LogEntry, slog.LevelInfo),
			rpc.Row("GetResource", access.VerbGet, nil, core.ClassRead, rpc.Small, slog.LevelDebug),
			rpc.Row("ListResources", access.VerbList, nil, core.ClassRead, rpc.Small, slog.LevelDebug),
			rpc.Row("DeleteResource", access.VerbDelete, nil, core.ClassWrite, rpc.Small, slog.LevelInfo),
			rpc.Row("ListResourceHistory", access.VerbList, nil, core.ClassRead, rpc.Small, slog.LevelDebug),
			rpc.Row("RollbackResource", access.VerbPut, nil, core.ClassWrite, rpc.Small, slog.LevelInfo),
			rpc.Row("WatchResources", access.VerbWatch, nil, core.ClassOpen, rpc.Small, slog.LevelDebug),
		},
	},
	{
		desc: &pb.DocumentService_ServiceDesc,
		impl: func(*API) any { return documentService{document.NewService(), &document.Turns{}} },
		http: rpc.Gateway(pb.RegisterDocumentServiceHandlerClient, pb.NewDocumentServiceClient),
		methods: []rpc.Method{
			rpc.Row("ListKinds", access.VerbGet, access.KindSelf, core.ClassRead, rpc.Small, slog.LevelDebug),
			rpc.Row("ParseDocuments", access.VerbGet, access.KindSelf, core.ClassRead, rpc.Batch, slog.LevelDebug),
			rpc.Row("FormatResources", access.VerbGet, access.KindSelf, core.ClassRead, rpc.Batch, slog.LevelDebug),
		},
	},
	{
		desc: &pb.RBACService_ServiceDesc,
		impl: func(api *API) any { return rbacService{api: api} },
		http: rpc.Gateway(pb.RegisterRBACServiceHandlerClient, pb.NewRBACServiceClient),
		methods: []rpc.Method{
			rpc.Row("CreateToken", access.VerbCreate, record.KindToken, core.ClassWrite, rpc.Small, slog.LevelInfo),
			rpc.Row("ListTokens", access.VerbList, record.KindToken, core.ClassRead, rpc.Small, slog.LevelDebug),
			rpc.Row("ListAccessObjects", access.VerbUse, access.KindVaultPath, core.ClassRead, rpc.Small, slog.LevelDebug).
				OrOn(access.VerbGet, access.KindConsulACL),
			rpc.Row("RevokeToken", access.VerbDelete, record.KindToken, core.ClassWrite, rpc.Small, slog.LevelInfo),
			rpc.Row("ListSharedAccess", access.VerbList, record.KindToken, core.ClassRead, rpc.Small, slog.LevelDebug),
			rpc.Row("WhoAmI", access.VerbGet, access.KindSelf, core.ClassRead, rpc.Small, slog.LevelDebug),
			rpc.Row("CheckAccess", access.VerbGet, access.KindSelf, core.ClassRead, rpc.Medium, slog.LevelDebug),
			rpc.Row("BatchCheckAccess", access.VerbGet, access.KindSelf, core.ClassRead, rpc.Medium, slog.LevelDebug),
		},
	},
	{
		desc: &pb.LoginService_ServiceDesc,
		impl: func(api *API) any { return api.login },
		http: rpc.Gateway(pb.RegisterLoginServiceHandlerClient, pb.NewLoginServiceClient),
		// The handlers of the public methods limit the rate of each address themselves.
		methods: []rpc.Method{
			rpc.Row("PutIssuer", access.VerbPut, access.KindIssuer, core.ClassWrite, rpc.Medium, slog.LevelInfo),
			rpc.Row("GetIssuer", access.VerbGet, access.KindIssuer, core.ClassRead, rpc.Small, slog.LevelDebug),
			rpc.Row("ListIssuers", access.VerbList, access.KindIssuer, core.ClassRead, rpc.Small, slog.LevelDebug),
			rpc.Row("DeleteIssuer", access.VerbDelete, access.KindIssuer, core.ClassWrite, rpc.Small, slog.LevelInfo),
			rpc.Row("ListLoginProviders", access.VerbList, access.KindIssuer, core.ClassFree, rpc.Small, slog.LevelDebug).WithoutAuth(),
			rpc.Row("Login", access.VerbCreate, record.KindToken, core.ClassFree, 4*rpc.Small, slog.LevelInfo).WithoutAuth(),
			rpc.Row("StartBrowserLogin", access.VerbList, access.KindIssuer, core.ClassFree, rpc.Small, slog.LevelDebug).WithoutAuth(),
			rpc.Row("FinishBrowserLogin", access.VerbCreate, record.KindToken, core.ClassFree, rpc.Small, slog.LevelInfo).WithoutAuth(),
			rpc.Row("Logout", access.VerbGet, access.KindSelf, core.ClassWrite, rpc.Small, slog.LevelInfo),
		},
	},
	{
		desc: &pb.AuditService_ServiceDesc,
		impl: func(api *API) any { return auditService{api: api} },
		http: rpc.Gateway(pb.RegisterAuditServiceHandlerClient, pb.NewAuditServiceClient),
		methods: []rpc.Method{
			rpc.Row("ListAuditEntries", access.VerbList, access.KindAudit, core.ClassRead, rpc.Small, slog.LevelDebug),
			rpc.Row("VerifyAuditLog", access.VerbList, access.KindAudit, core.ClassRead, rpc.Small, slog.LevelDebug),
		},
	},
	{
		desc: &pb.ConsumerService_ServiceDesc,
		impl: func(api *API) any { return consumerService{api: api} },
		methods: []rpc.Method{
			rpc.Row("FollowConsumers", access.VerbDiscover, access.KindConsumer, core.ClassOpen, rpc.Small, slog.LevelDebug),
		},
	},
	{
		desc: &pb.BackupService_ServiceDesc,
		impl: func(api *API) any { return backupService{api: api} },
		http: rpc.Gateway(pb.RegisterBackupServiceHandlerClient, pb.NewBackupServiceClient),
		methods: []rpc.Method{
			rpc.Row("ListScheduleStatus", access.VerbGet, access.KindCluster, core.ClassRead, rpc.Small, slog.LevelDebug),
		},
	},
	{
		desc: &pb.FlagService_ServiceDesc,
		impl: func(api *API) any { return flagService{api: api} },
		http: rpc.Gateway(pb.RegisterFlagServiceHandlerClient, pb.NewFlagServiceClient),
		methods: []rpc.Method{
			rpc.Row("EvaluateFlag", access.VerbGet, record.KindFlag, core.ClassRead, rpc.Medium, slog.LevelDebug),
			rpc.Row("EvaluateFlags", access.VerbGet, record.KindFlag, core.ClassRead, rpc.Medium, slog.LevelDebug),
		},
	},
	{
		desc: &pb.SecretService_ServiceDesc,
		impl: func(api *API) any { return api.cfg.SecretValues },
		http: rpc.Gateway(pb.RegisterSecretServiceHandlerClient, pb.NewSecretServiceClient),
		methods: []rpc.Method{
			rpc.Row("PutSecret", access.VerbPut, record.KindSecret, core.ClassWrite, rpc.LogEntry, slog.LevelDebug).Or(access.VerbCreate),
			rpc.Row("RevealSecret", access.VerbReveal, record.KindSecret, core.ClassRead, rpc.Small, slog.LevelDebug),
			rpc.Row("DeleteSecretVersions", access.VerbDelete, record.KindSecret, core.ClassWrite, rpc.Small, slog.LevelInfo),
			rpc.Row("UndeleteSecretVersions", access.VerbPut, record.KindSecret, core.ClassWrite, rpc.Small, slog.LevelInfo),
			rpc.Row("RollbackSecret", access.VerbPut, record.KindSecret, core.ClassWrite, rpc.Small, slog.LevelInfo),
			rpc.Row("RotateSecret", access.VerbPut, record.KindSecret, core.ClassWrite, rpc.Small, slog.LevelInfo),
			rpc.Row("MountSecrets", access.VerbUse, access.KindVaultPath, core.ClassWrite, rpc.Small, slog.LevelInfo),
		},
	},
	{
		desc: &pb.KeyRingService_ServiceDesc,
		impl: func(api *API) any { return api.cfg.KeyRing },
		http: rpc.Gateway(pb.RegisterKeyRingServiceHandlerClient, pb.NewKeyRingServiceClient),
		methods: []rpc.Method{
			rpc.Row("GetKeyRing", access.VerbList, record.KindSecret, core.ClassRead, rpc.Small, slog.LevelDebug),
			rpc.Row("Rekey", access.VerbAdmin, record.KindSecret, core.ClassWrite, rpc.Small, slog.LevelInfo),
		},
	},
	{
		desc: &pb.MeshCAService_ServiceDesc,
		impl: func(api *API) any { return api.cfg.MeshCA },
		http: rpc.Gateway(pb.RegisterMeshCAServiceHandlerClient, pb.NewMeshCAServiceClient),
		methods: []rpc.Method{
			rpc.Row("GetMeshCA", access.VerbGet, access.KindCluster, core.ClassRead, rpc.Small, slog.LevelDebug),
			rpc.Row("RotateMeshCA", access.VerbAdmin, access.KindCluster, core.ClassWrite, rpc.Medium, slog.LevelInfo),
		},
	},
	{
		desc: &pb.WorkloadService_ServiceDesc,
		impl: func(api *API) any { return api.cfg.Workloads },
		http: rpc.Gateway(pb.RegisterWorkloadServiceHandlerClient, pb.NewWorkloadServiceClient),
		methods: []rpc.Method{
			rpc.Row("IssueCertificate", access.VerbAssume, access.KindWorkload, core.ClassRead, rpc.Medium, slog.LevelInfo),
			rpc.Row("GetTrustBundle", access.VerbGet, access.KindSelf, core.ClassRead, rpc.Small, slog.LevelDebug),
		},
	},
	{
		desc: &pb.IntentionService_ServiceDesc,
		impl: func(api *API) any { return api.cfg.Intentions },
		http: rpc.Gateway(pb.RegisterIntentionServiceHandlerClient, pb.NewIntentionServiceClient),
		methods: []rpc.Method{
			rpc.Row("CheckIntention", access.VerbList, record.KindIntention, core.ClassRead, rpc.Medium, slog.LevelDebug),
		},
	},
	{
		desc: &pb.GraphService_ServiceDesc,
		impl: func(api *API) any { return api.cfg.Graph },
		http: rpc.Gateway(pb.RegisterGraphServiceHandlerClient, pb.NewGraphServiceClient),
		methods: []rpc.Method{
			rpc.Row("GetServiceGraph", access.VerbList, access.KindProxy, core.ClassRead, rpc.Small, slog.LevelDebug),
			rpc.Row("SuggestIntentions", access.VerbList, access.KindProxy, core.ClassRead, rpc.Small, slog.LevelDebug),
		},
	},
	{
		desc: &pb.WebhookService_ServiceDesc,
		impl: func(api *API) any { return webhookService{api: api} },
		http: rpc.Gateway(pb.RegisterWebhookServiceHandlerClient, pb.NewWebhookServiceClient),
		methods: []rpc.Method{
			rpc.Row("ListWebhookStatus", access.VerbList, record.KindWebhook, core.ClassRead, rpc.Small, slog.LevelDebug),
			rpc.Row("TestWebhook", access.VerbPut, record.KindWebhook, core.ClassWrite, rpc.Small, slog.LevelInfo),
		},
	},
	{
		desc: &pb.WatchService_ServiceDesc,
		impl: func(api *API) any { return watchService{api: api} },
		methods: []rpc.Method{
			rpc.Row("Watch", access.VerbWatch, nil, core.ClassOpen, rpc.Small, slog.LevelDebug),
		},
	},
	{
		desc: &pb.SubscriptionService_ServiceDesc,
		impl: func(api *API) any { return api.cfg.Subscriptions },
		http: rpc.Gateway(pb.RegisterSubscriptionServiceHandlerClient, pb.NewSubscriptionServiceClient),
		methods: []rpc.Method{
			rpc.Row("Subscribe", access.VerbWatch, nil, core.ClassOpen, rpc.Batch, slog.LevelDebug).
				OrOn(access.VerbDiscover, access.KindService).AlsoOn(access.VerbReveal, access.KindSecret),
		},
	},
	{
		desc: &pb.BrowseService_ServiceDesc,
		impl: func(api *API) any {
			return &browse.Service{Core: api.core, Region: api.cfg.Region, Views: api.cfg.Views, SendTimeout: api.cfg.SendTimeout}
		},
		http: rpc.Gateway(pb.RegisterBrowseServiceHandlerClient, pb.NewBrowseServiceClient),
		// The handlers check each name that they return.
		methods: []rpc.Method{
			rpc.Row("WatchChanges", access.VerbGet, access.KindSelf, core.ClassOpen, rpc.Small, slog.LevelDebug),
			rpc.Row("Search", access.VerbList, nil, core.ClassRead, rpc.Small, slog.LevelDebug),
		},
	},
	{
		desc: &pb.MemberService_ServiceDesc,
		impl: func(api *API) any { return memberService{api: api} },
		http: rpc.Gateway(pb.RegisterMemberServiceHandlerClient, pb.NewMemberServiceClient),
		methods: []rpc.Method{
			rpc.Row("AddMember", access.VerbAdmin, access.KindCluster, core.ClassWrite, rpc.Small, slog.LevelInfo),
			rpc.Row("PromoteMember", access.VerbAdmin, access.KindCluster, core.ClassWrite, rpc.Small, slog.LevelInfo),
			rpc.Row("RemoveMember", access.VerbAdmin, access.KindCluster, core.ClassWrite, rpc.Small, slog.LevelInfo),
			rpc.Row("FinishUpgrade", access.VerbAdmin, access.KindCluster, core.ClassWrite, rpc.Small, slog.LevelInfo),
		},
	},
	{
		desc: &pb.ClusterService_ServiceDesc,
		impl: func(api *API) any { return clusterService{api: api} },
		http: rpc.Gateway(pb.RegisterClusterServiceHandlerClient, pb.NewClusterServiceClient),
		methods: []rpc.Method{
			rpc.Row("GetStatus", access.VerbGet, access.KindCluster, core.ClassRead, rpc.Small, slog.LevelDebug).OrAnyRole(),
			rpc.Row("ListMembers", access.VerbList, access.KindCluster, core.ClassRead, rpc.Small, slog.LevelDebug),
			rpc.Row("ListServers", access.VerbGet, access.KindSelf, core.ClassRead, rpc.Small, slog.LevelDebug),
			rpc.Row("Compact", access.VerbAdmin, access.KindCluster, core.ClassWrite, rpc.Small, slog.LevelInfo),
			rpc.Row("Backup", access.VerbAdmin, access.KindCluster, core.ClassOpen, rpc.Small, slog.LevelInfo),
		},
	},
	{
		desc: &pb.DoctorService_ServiceDesc,
		impl: func(api *API) any { return doctorService{api: api} },
		http: rpc.Gateway(pb.RegisterDoctorServiceHandlerClient, pb.NewDoctorServiceClient),
		methods: []rpc.Method{
			rpc.Row("Diagnose", access.VerbGet, access.KindCluster, core.ClassRead, rpc.Small, slog.LevelDebug),
		},
	},
	federationEntry,
	{
		desc: &pb.RolloutService_ServiceDesc,
		impl: func(api *API) any { return rolloutService{api: api} },
		http: rpc.Gateway(pb.RegisterRolloutServiceHandlerClient, pb.NewRolloutServiceClient),
		methods: []rpc.Method{
			rpc.Row("ListRollouts", access.VerbList, nil, core.ClassRead, rpc.Small, slog.LevelDebug),
			rpc.Row("ControlRollout", access.VerbPut, nil, core.ClassWrite, rpc.Small, slog.LevelInfo),
		},
	},
	{
		desc: &pb.AdoptionService_ServiceDesc,
		impl: func(api *API) any { return adoptionService{api: api} },
		http: rpc.Gateway(pb.RegisterAdoptionServiceHandlerClient, pb.NewAdoptionServiceClient),
		methods: []rpc.Method{
			rpc.Row("Adopt", access.VerbPut, access.KindPlacement, core.ClassWrite, rpc.Small, slog.LevelInfo),
			rpc.Row("ListSuperseded", access.VerbList, access.KindPlacement, core.ClassRead, rpc.Small, slog.LevelDebug),
			rpc.Row("DiscardSuperseded", access.VerbDelete, access.KindPlacement, core.ClassWrite, rpc.Small, slog.LevelInfo),
		},
	},
	{
		desc: &pb.RetentionService_ServiceDesc,
		impl: func(api *API) any { return retentionService{api: api} },
		http: rpc.Gateway(pb.RegisterRetentionServiceHandlerClient, pb.NewRetentionServiceClient),
		methods: []rpc.Method{
			rpc.Row("PreviewChange", access.VerbList, access.KindFederation, core.ClassRead, rpc.Medium, slog.LevelDebug).WithRelay(),
			rpc.Row("ListRetained", access.VerbList, access.KindPlacement, core.ClassRead, rpc.Small, slog.LevelDebug),
			rpc.Row("DiscardRetained", access.VerbDelete, access.KindPlacement, core.ClassWrite, rpc.Small, slog.LevelInfo),
		},
	},
	{
		desc: &pb.ProxyService_ServiceDesc,
		impl: func(api *API) any { return proxyService{api: api} },
		http: rpc.Gateway(pb.RegisterProxyServiceHandlerClient, pb.NewProxyServiceClient),
		methods: []rpc.Method{
			rpc.Row("ListProxies", access.VerbList, access.KindProxy, core.ClassRead, rpc.Small, slog.LevelDebug),
			rpc.Row("GetProxy", access.VerbGet, access.KindProxy, core.ClassRead, rpc.Small, slog.LevelDebug),
			rpc.Row("ListTraffic", access.VerbList, access.KindProxy, core.ClassRead, rpc.Small, slog.LevelDebug),
			rpc.Row("ListTrafficStatus", access.VerbList, access.KindProxy, core.ClassRead, rpc.Small, slog.LevelDebug),
			rpc.Row("PreviewTraffic", access.VerbList, access.KindProxy, core.ClassRead, rpc.Batch, slog.LevelDebug),
			rpc.Row("MakeBootstrap", access.VerbDiscover, access.KindBootstrap, core.ClassRead, rpc.Small, slog.LevelDebug),
		},
	},
	{
		desc: &pb.TrafficHistoryService_ServiceDesc,
		impl: func(api *API) any { return trafficHistoryService{api: api} },
		http: rpc.Gateway(pb.RegisterTrafficHistoryServiceHandlerClient, pb.NewTrafficHistoryServiceClient),
		methods: []rpc.Method{
			rpc.Row("GetTrafficHistory", access.VerbList, access.KindProxy, core.ClassRead, rpc.Small, slog.LevelDebug),
		},
	},
	{
		desc: &pb.FirewallService_ServiceDesc,
		impl: func(api *API) any { return firewallService{api: api} },
		http: rpc.Gateway(pb.RegisterFirewallServiceHandlerClient, pb.NewFirewallServiceClient),
		methods: []rpc.Method{
			rpc.Row("ReportFirewallEvents", access.VerbDiscover, access.KindXDS, core.ClassOpen, rpc.Medium, slog.LevelDebug),
			rpc.Row("ListFirewallEvents", access.VerbList, access.KindProxy, core.ClassRead, rpc.Small, slog.LevelDebug),
		},
	},
}

type serviceEntry struct {
	desc    *grpc.ServiceDesc
	impl    func(*API) any
	http    rpc.Routes
	methods []rpc.Method
}
