//go:build overlay

// This file joins etcd's package tests/common, whose other files TestEtcdCommon adds with an overlay.

package common

import (
	// The other files import these packages. Naming them here keeps them in go.mod.
	_ "github.com/golang-jwt/jwt/v5"
	_ "github.com/google/go-cmp/cmp"
	_ "github.com/stretchr/testify/require"
	_ "go.etcd.io/etcd/server/v3/etcdserver"
	_ "go.etcd.io/etcd/server/v3/storage/mvcc/testutil"
	"go.etcd.io/etcd/tests/v3/framework/config"
	_ "go.etcd.io/etcd/tests/v3/framework/testutils"

	"supercluster/conformance/etcd/runner"
)

func init() {
	testRunner = runner.Runner{}
	clusterTestCases = func() []testCase {
		return []testCase{
			{"OneNode", config.ClusterConfig{ClusterSize: 1}},
			{"OneNodeTLS", config.ClusterConfig{ClusterSize: 1, ClientTLS: config.ManualTLS}},
			{"ThreeNodes", config.ClusterConfig{ClusterSize: 3}},
			{"ThreeNodesTLS", config.ClusterConfig{ClusterSize: 3, PeerTLS: config.ManualTLS, ClientTLS: config.ManualTLS}},
		}
	}
}

var WithAuth, WithAuthToken, WithEndpoints = runner.WithPassword, runner.WithToken, runner.WithEndpoints

func WithUnixClient() config.ClusterOption { return runner.WithUnixSocket }

func WithTCPClient() config.ClusterOption { return func(*config.ClusterConfig) {} }

func WithHTTP2Debug() config.ClusterOption { return func(*config.ClusterConfig) {} }
