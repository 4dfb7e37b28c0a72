package engines

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sync/errgroup"

	"supercluster/proxy"
	"supercluster/xds/resources"
)

// onBothEngines are the tests of edges and gateways. Each runs with Envoy under its own name, and with the
// built-in proxy as a subtest of TestBuiltin. Those that wait longest come first. If a name starts in lower case, its
// Envoy half is in full_test.go.
var onBothEngines = []func(*testing.T){
	// Statistics and rollouts
	testEnvoy_Figures,
	TestEnvoy_ChangesOfAServedTenant,
	TestSample_HidesProxiesOfOtherTenants,

	// Resilience and regions
	TestEnvoy_Resilience,
	TestEnvoy_LimitsTheTimeOfRequests,
	TestEnvoy_FailsOverBetweenRegions,
	TestEnvoy_PartlyHealthyTierKeepsItsRequests,
	TestEnvoy_RetriesInAnotherRegion,
	TestReach_ClientsFollow,
	TestTraffic_Retries,
	TestTraffic_ErrorResponsesDoNotMoveRequests,
	TestTraffic_UnavailableIsNotRetried,

	// Protocols and slow traffic
	TestTraffic_AServiceMayReadLate,
	TestTraffic_EnvoyEndsIdleConnectionsFirst,
	TestTraffic_SlowRequestsSucceed,
	TestTraffic_ALongCallRunsOnce,
	TestTraffic_ALostSYN,
	TestTraffic_ManyOpenCalls,
	TestTraffic_WebSocketOverHTTP2,
	TestTraffic_ReachesTheServiceAsItIs,
	TestTraffic_BehindALoadBalancer,

	// Gateways and listeners
	TestEnvoy_Gateway,
	TestEnvoy_GatewayOfManyTenants,
	TestEnvoy_GatewayIdentity,
	TestEnvoy_GatewayChangesKeepConnections,
	TestEnvoy_EdgeListeners,
	TestEnvoy_GatewayAPIFeatures,
	TestEnvoy_PoliciesOfForwardingListeners,
	TestEnvoy_ListenerFailsClosed,
	TestEnvoy_AllowedClientsKeepTheirConnections,
	TestEnvoy_EachDeniedClientLosesItsHTTPConnection,

	// Ingresses
	TestEnvoy_IngressTLS,
	TestEnvoy_IngressTLSThroughSidecars,
	TestEnvoy_IngressConnections, TestEnvoy_IngressPersistentAffinity, TestEnvoy_IngressConflictingCertificate, TestEnvoy_IngressSelfSigned,
	TestEnvoy_IngressPassthroughWithoutCertificates,
	TestEnvoy_IngressAuthentication,
	TestEnvoy_IngressCanariesAndSnippets,
	TestEnvoy_IngressTraffic,
	TestEnvoy_IngressWellKnownPaths,
	TestEnvoy_IngressEncodedPaths,
	TestEnvoy_IngressPreflights,
	TestEnvoy_IngressSessionCookies,

	// Certificates
	TestEnvoy_Certificates,
	TestEnvoy_RenewedCertificates,
	TestEnvoy_MissingCertificate,
	TestEnvoy_InvalidClientCertificates,
	TestEnvoy_WrongCertificateHarmsNoOther,
	TestEnvoy_CertificatesAfterFailover,

	// Backends
	TestEnvoy_EdgeBackends,
	TestEnvoy_ConnectionSettings,
	TestEnvoy_BackendTLS,
	TestEnvoy_BackendConnections,
	TestEnvoy_ForwardBackends,
	TestEnvoy_FollowsTheRegistry,
	TestEnvoy_FollowsHealth,
	TestEnvoy_ResolvesHostNames,
	testEnvoy_ProxyProtocolWithoutGateway,
	TestEnvoy_SocketsOfOtherTenants,
	TestService_NamedAsTheClusterOfServers,

	// Changes and servers
	TestEnvoy_ChangesFailNoRequest,
	TestEnvoy_ChangingHostsFailsNoRequest,
	TestEnvoy_GracefulLeavesFailNoRequest,
	TestEnvoy_ChangedClusterGetsItsEndpointsAgain,
	TestEnvoy_ServerIsLost,
	TestEnvoy_RejectedAtTheLimitGoesElsewhere,
	testEnvoy_StreamsSpreadWithoutFailedRequests,
	TestTLS_BootstrapsOfBothClients,

	// Access policies
	TestEnvoy_Access,
	TestEnvoy_AmbiguousPaths,
	TestEnvoy_ExternalAuthorization,
	TestEnvoy_CredentialsOfAnotherNamespace,
	TestEnvoy_ExternalAuthorizationWithClientHeaders,
	TestEnvoy_ExternalAuthorizationWithLogin,
	TestEnvoy_ExternalAuthorizationEdits,
	TestEnvoy_TokensAndTheirKeys,
	TestEnvoy_Login,
	TestEnvoy_AccessWhileRoutesChange,
	TestEnvoy_DenyRulesAndLimitStatus,
	TestEnvoy_CredentialsFollowTheStandards,
	TestEnvoy_LoadsEveryAcceptedAccessPolicy,
	TestEnvoy_Consumers,
	TestEnvoy_AccessStaysInTheRegion,
	TestEnvoy_AccessAtASharedGateway,
	TestEnvoy_AccessOnEveryWay,
	TestEnvoy_GuardsHoldOnEveryRoute,
	TestEnvoy_NoRequestAvoidsAPolicy,

	// Limits
	TestEnvoy_Limits,
	TestEnvoy_LimitsWithoutServers,
	TestEnvoy_LimitsFindTheLivingServer,
	TestEnvoy_QuotasOfTenants,
	TestEnvoy_QuotasOfVerifiedCallers,

	// The firewall
	TestEnvoy_FirewallSeesRequestsAsTheService,
	TestEnvoy_AsksTheFirewall,
	TestEnvoy_FirewallAndBodies,
	TestEnvoy_RulesAndLogsOfTenants,

	// Transforms, faults and content
	TestEnvoy_Transforms,
	TestEnvoy_ATransformHoldsNoStream,
	TestEnvoy_NamesOfFieldsAreText,
	TestEnvoy_FailsRequestsOnPurpose,
	TestEnvoy_GatewayPolicies,
	TestEnvoy_Content,

	// Access logs and traces
	TestEnvoy_TracesRequests,
	TestEnvoy_LogsRequests,
	TestEnvoy_ServesWithoutALogThatItCannotWrite,
	TestEnvoy_NoCollectorHoldsUpRequests,

	// Routes
	TestEnvoy_RoutesAndPolicies,
	TestEnvoy_TemplatesAndConditions,
	TestEnvoy_SharesRequests,
	TestEnvoy_RewritesRedirectsAndAnswers,
	TestEnvoy_DecidesAsExplained,
	TestEnvoy_MatchesRequests,
	TestEnvoy_MatchesSegmentsAndWiderHosts,
	TestEnvoy_MatchesWhatClientsSend,
	testEnvoy_MatchesEveryPrefixThatIsAccepted,
	TestEnvoy_Hosts,
}

// subtestName returns the part of a function's name after the underscore, as in TestBuiltin/Hosts.
func subtestName(test func(*testing.T)) string {
	_, name, _ := strings.Cut(runtime.FuncForPC(reflect.ValueOf(test).Pointer()).Name(), "_")
	return name
}

func TestBuiltin(t *testing.T) { runEach(t, onBothEngines) }

// runEach runs some tests as subtests, several at once.
func runEach(t *testing.T, tests []func(*testing.T)) {
	var running errgroup.Group
	running.SetLimit(6) // the tests mostly wait, and t.Parallel would run only one for each core
	if info, ok := debug.ReadBuildInfo(); ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		running.SetLimit(2) // with the race detector they are limited by the CPU, and more would make each other miss deadlines
	}
	for _, test := range tests {
		running.Go(func() error { t.Run(subtestName(test), test); return nil })
	}
	_ = running.Wait()
}

// parallel is t.Parallel for a test that runEach also runs. Subtests that start concurrently must not call t.Parallel: it is a data race.
func parallel(t *testing.T) {
	if !strings.Contains(t.Name(), "/") {
		t.Parallel()
	}
}

// onEnvoy reports whether the edges and gateways of a test are Envoys. For sidecars, see builtinSidecars.
func onEnvoy(t testing.TB) bool { return !strings.HasPrefix(t.Name(), "TestBuiltin") }

// byEngine returns the value for the engine of a test.
func byEngine[T any](t testing.TB, envoy, builtin T) T {
	if onEnvoy(t) {
		return envoy
	}
	return builtin
}

// builtinEdits has the arguments of configureBuiltin by the name of the test.
var builtinEdits sync.Map

// configureBuiltin changes the built-in proxies that a test and its subtests start from now on.
func configureBuiltin(t testing.TB, edit func(*proxy.Config)) {
	earlier, _ := builtinEdits.LoadOrStore(t.Name(), func(*proxy.Config) {})
	builtinEdits.Store(t.Name(), func(c *proxy.Config) { earlier.(func(*proxy.Config))(c); edit(c) })
	t.Cleanup(func() { builtinEdits.Delete(t.Name()) })
}

// runBuiltin runs the built-in proxy in this process until the test ends.
func runBuiltin(t testing.TB, o resources.EnvoyBootstrapOptions) *envoy {
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context())) // later cleanups still need the proxy
	log, reopen := &syncBuffer{}, make(chan struct{}, 1)
	c := proxy.Config{Source: proxy.Source{Bootstrap: o}, Admin: o.Admin, Reopen: reopen, Log: slog.New(slog.NewTextHandler(log, nil))}
	c.Sidecar.CallLog, c.Sidecar.OptionalPort = filepath.Join(t.TempDir(), "calls"), true
	for at, char := range t.Name() + "/" {
		if edit, ok := builtinEdits.Load(t.Name()[:at]); ok && char == '/' {
			edit.(func(*proxy.Config))(&c)
		}
	}
	var running sync.WaitGroup
	running.Go(func() {
		if err := proxy.Run(ctx, c); err != nil {
			t.Errorf("the built-in proxy: %v", err)
		}
	})
	e := clientOf(t, o.Listen)
	e.stop = func() { cancel(); running.Wait() }
	e.output = func() string { text, _ := os.ReadFile(c.Sidecar.CallLog); return string(text) }
	e.reopenLogs = func() error { reopen <- struct{}{}; return nil }
	t.Cleanup(func() {
		if e.stop(); t.Failed() {
			t.Logf("the log of the built-in proxy:\n%s", log)
		}
	})
	return e
}
