//go:build full

package engines

import "testing"

// These tests are too slow for CI. Their bodies stay beside related tests, where TestBuiltin can still run them.
// To move the built-in half of a test here as well, remove it from onBothEngines and call it from TestBuiltin_NAME.

func TestEnvoy_ContentOnOlderVersions(t *testing.T) { testEnvoy_ContentOnOlderVersions(t) }

func TestEnvoy_ProxyProtocolWithoutGateway(t *testing.T) {
	testEnvoy_ProxyProtocolWithoutGateway(t)
}

func TestEnvoy_ProxyProtocolInTheMesh(t *testing.T) { testEnvoy_ProxyProtocolInTheMesh(t) }

func TestEnvoy_Figures(t *testing.T) { testEnvoy_Figures(t) }

func TestEnvoy_GatewayIdentityInEveryVersion(t *testing.T) {
	testEnvoy_GatewayIdentityInEveryVersion(t)
}

func TestEnvoy_MatchesEveryPrefixThatIsAccepted(t *testing.T) {
	testEnvoy_MatchesEveryPrefixThatIsAccepted(t)
}

func TestEnvoy_StreamsSpreadWithoutFailedRequests(t *testing.T) {
	testEnvoy_StreamsSpreadWithoutFailedRequests(t)
}

func TestEnvoy_TemplatesAndConditionsOnOlderVersions(t *testing.T) {
	testEnvoy_TemplatesAndConditionsOnOlderVersions(t)
}

func TestEnvoy_NamespaceGrows(t *testing.T) { testEnvoy_NamespaceGrows(t) }

func TestEnvoy_SurvivesAFloodOfHosts(t *testing.T) { testEnvoy_SurvivesAFloodOfHosts(t) }

func TestEnvoy_OlderVersionsReceiveAllServices(t *testing.T) {
	testEnvoy_OlderVersionsReceiveAllServices(t)
}
