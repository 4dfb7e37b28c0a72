//go:build full

package grpcclients

import "testing"

func TestRealGRPCClients_FeaturesInNodeAndJava(t *testing.T) { testFeatures(t, "node", "java") }

func TestRealGRPCClients_LikeEnvoyInAllLanguages(t *testing.T) {
	testLikeEnvoy(t, 12, allLanguages...)
}
