package engines

import (
	"strings"
	"testing"

	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// onBothSidecars are the tests of sidecars and mesh gateways. Each runs with Envoy under its own name, and with the built-in
// proxy as a subtest of TestBuiltinSidecars. Those that wait longest come first.
var onBothSidecars = []func(*testing.T){
	TestEnvoy_ServiceGraph,
	TestSidecar_AllowedConnectionsSurviveChanges,
	TestEnvoy_IntentionsDecideRequests,
	TestEnvoy_IntentionsDecideConnections,
	TestSidecar_RandomIntentionsDecideConnections,
	TestSidecar_UnknownFieldsFailClosed,
	TestSidecar_FollowsARotation,
	TestSidecar_Addresses,
	TestSidecar_OpensAFreedPort,
	TestSidecar_IPv6,
	TestSidecar_Methods,
	TestEnvoy_MeshGateway,

	// Access policies at the destination
	TestSidecar_EnforcesAccessForEveryCaller,
	TestSidecar_EnforcesAccessOnConnections,
	TestSidecar_DeniesRewrittenPaths,
	TestSidecar_JudgesTheClientOfAGatewayOnASharedPort,
	TestSidecar_DistrustsAForgeableClient,
	TestSidecar_RejectsGatewaysOnASharedTCPPort,
	TestSidecar_JudgesNoRequestsOnTheTCPPortOfAnotherService,

	// Shared sidecars
	TestSidecar_SharedTCPPortObeysAllDenies,
	TestSidecar_EnforcesTheAccessPoliciesOfASharedPort,
	TestSidecar_DeniesTheStandInsOfASource,
	TestSidecar_KeepsThePortsOfAStandInApart,
	TestSidecar_ServesAPodWithoutTheDefaultPort,

	// Callers
	TestSidecar_WildcardsDoNotAnswerForMissingServices,
	TestSidecar_FindsThePodsOfOtherNamespaces,
	TestSidecar_CallsAnotherNamespaceByHost,
	TestEnvoy_LoadsOnDemand,
	TestEnvoy_WorkingSetOutlivesServers,
	TestEnvoy_LoadingTimesOut,
	testEnvoy_NamespaceGrows,
}

// inMixedPairs are further such tests, which depend on both ends. They are also subtests of TestMixedSidecars.
var inMixedPairs = []func(*testing.T){
	TestSidecar_TCP,
	TestSidecar_HTTP,
	TestSidecar_FailsOverWhenTheApplicationIsDown,
	TestSidecar_CallerLeavesADeadApplication,
	TestSidecar_Trailers,
	TestSidecar_Upgrades,
	TestSidecar_PrivateConnections,
	TestSidecar_AsksTheExternalServiceOnce,
	TestSidecar_ChecksPasswords,
	TestSidecar_ServesSeveralServices,
	testEnvoy_ProxyProtocolInTheMesh,
}

func TestBuiltinSidecars(t *testing.T) { runEach(t, append(onBothSidecars, inMixedPairs...)) }

// The names of the subtests in which only some sidecars are built in.
const builtinCallers, builtinDestinations = "BuiltinCallers", "BuiltinDestinations"

func runMixed(t *testing.T, tests []func(*testing.T)) {
	for _, name := range []string{builtinCallers, builtinDestinations} {
		t.Run(name, func(t *testing.T) { runEach(t, tests) })
	}
}

// The full tier has the other tests of mixed pairs.
func TestMixedSidecars(t *testing.T) { runMixed(t, inMixedPairs[:3]) }

// builtinSidecars reports whether a test's sidecars are built in: those that only call, and those that accept calls.
func builtinSidecars(t testing.TB) (callers, destinations bool) {
	all := strings.HasPrefix(t.Name(), "TestBuiltinSidecars")
	return all || strings.Contains(t.Name(), "/"+builtinCallers+"/"), all || strings.Contains(t.Name(), "/"+builtinDestinations+"/")
}

// isBuiltin reports whether a test runs the built-in proxy for some options.
func isBuiltin(t testing.TB, o resources.EnvoyBootstrapOptions) bool {
	callers, destinations := builtinSidecars(t)
	switch role := ir.Role(o.Role); {
	case role == "" || role == ir.RoleEdge:
		return !onEnvoy(t)
	case role == ir.RoleMeshGateway || o.Instance != "":
		return destinations
	}
	return callers
}
