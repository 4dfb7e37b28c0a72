//go:build full

package engines

import "testing"

func TestMixedSidecars_Others(t *testing.T) { runMixed(t, inMixedPairs[3:]) }

func TestBuiltinSidecars_Slow(t *testing.T) {
	runEach(t, []func(*testing.T){
		TestSidecar_PeerThatDoesNotReadKeepsItsConnection, TestSidecar_HTTPPeerThatDoesNotReadKeepsItsConnection,
		testEnvoy_SurvivesAFloodOfHosts,
	})
}
