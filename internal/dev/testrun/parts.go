package main

// parts defines `make test-full`. Each part must finish within 40 minutes on two cores. Split one that does not into
// shards. groups.go has the groups of paths and packages.
var parts = []part{
	{
		name: "tests", about: "the unit, end-to-end and integration tests",
		paths: product + "test/ chaos/ bench/ kubernetes/ deploy/ docs/ README.md", make: "test-all",
	},
	{
		name: "long", about: "the full tier of most packages",
		paths: product + "test/ chaos/ bench/ kubernetes/ deploy/ docs/", builds: []binary{lastRelease},
		steps: []step{{tiers: "full", without: largest + alone + comparisons + external, atOnce: 2}},
	},
	{
		name: "long-commands", about: "the full tier of test/cli",
		paths: product + "test/cli/ docs/ tools/overlay.sh", builds: []binary{lastRelease, nextRelease},
		steps: []step{{tiers: "full", dirs: "test/cli", atOnce: 2}},
	},
	{
		name: "long-node", about: "the full tier of test/node",
		paths: product + "test/node/", builds: []binary{lastRelease},
		steps: []step{{tiers: "full", dirs: "test/node", atOnce: 2}},
	},
	{
		name: "long-engines", about: "the full tier of test/engines",
		paths: traffic + "test/engines/",
		steps: []step{{tiers: "full", dirs: "test/engines", atOnce: 2}},
	},
	{
		name: "long-federation", about: "the full tier of federation",
		paths: regions,
		steps: []step{{tiers: "full", dirs: "federation", atOnce: 2}},
	},
	{
		name: "long-chaos", about: "leader failures, and the data of the last release",
		paths: regions + "api/ cmd/ chaos/", builds: []binary{lastRelease},
		steps: []step{{tiers: "full", dirs: alone, atOnce: 1}},
	},
	{
		name: "comparisons", about: "comparisons with Consul, NGINX and HAProxy",
		paths: apis + traffic + "migrate/ test/differential/ test/proxies/",
		steps: []step{{tiers: "full", dirs: comparisons, atOnce: 2}},
	},
	{
		name: "race", about: "most packages under the race detector",
		paths: product + "bench/", builds: []binary{lastRelease},
		steps: []step{{tiers: "all", without: pure + racedElsewhere, race: true}},
	},
	{
		name: "race-suites", about: "the suites in test and chaos under the race detector",
		paths: store + "test/ chaos/", builds: []binary{lastRelease},
		steps: []step{
			{tiers: "all", dirs: "test/... chaos/...", without: largest + alone, race: true},
			{tiers: "all", dirs: "chaos/leaders", race: true},
			{tiers: "all", dirs: "chaos/demo", skip: "^TestDemo$", race: true},
		},
	},
	{
		name: "race-servers", about: "api/server, xds and test/engines under the race detector",
		paths: apis + traffic + "test/engines/",
		steps: []step{{tiers: "all", dirs: "api/server xds test/engines", race: true}},
	},
	{
		name: "race-federation", about: "federation under the race detector",
		paths: regions,
		steps: []step{{tiers: "all", dirs: "federation", skip: "^TestOperatorActions$", race: true}},
	},
	{
		name: "race-operator", about: "sequences of operator actions under the race detector",
		paths: "federation/",
		steps: []step{{tiers: "all", dirs: "federation", run: "^TestOperatorActions$", race: true}},
	},
	{
		name: "race-commands", about: "test/cli under the race detector",
		paths: "cmd/ node/ test/cli/", builds: []binary{lastRelease, nextRelease, raceServer},
		steps: []step{{tiers: "all", dirs: "test/cli", race: true}},
	},
	{
		name: "race-node", about: "most of test/node under the race detector",
		paths: product + "test/node/", builds: []binary{lastRelease, raceServer},
		steps: []step{{tiers: "all", dirs: "test/node", skip: ofRegions + "|" + ofSurvival, race: true}},
	},
	{
		name: "race-regions", about: "federated regions under the race detector",
		paths: product + "test/node/", builds: []binary{lastRelease, raceServer},
		steps: []step{{tiers: "all", dirs: "test/node", run: ofRegions, race: true}},
	},
	{
		name: "race-survival-1", about: "surviving namespaces under the race detector, shard 1 of 2",
		paths: product + "test/node/", builds: []binary{lastRelease, raceServer},
		steps: []step{{tiers: "all", dirs: "test/node", run: ofSurvival, shard: "1/2", race: true}},
	},
	{
		name: "race-survival-2", about: "surviving namespaces under the race detector, shard 2 of 2",
		paths: product + "test/node/", builds: []binary{lastRelease, raceServer},
		steps: []step{{tiers: "all", dirs: "test/node", run: ofSurvival, shard: "2/2", race: true}},
	},
	{
		name: "race-proxy", about: "the proxy under the race detector, with real clients and peers",
		paths: traffic + "test/builtin/ test/proxies/", builds: []binary{raceServer},
		steps: []step{{tiers: "full", dirs: "test/builtin test/proxies", run: "^Test(HTTP2Clients|Peers)_", atOnce: 1}},
	},
	{
		name: "race-controller", about: "the Kubernetes controller under the race detector",
		paths: "kubernetes/ client/ migrate/kubernetes/ registry/kube",
		steps: []step{{tiers: "all", dirs: "kubernetes/...", race: true}},
	},
	{
		name: "seeds", about: "all seeds, and the full counts of large tests",
		paths: product + "test/node/ test/engines/ test/proxies/",
		steps: []step{
			{tiers: "all", dirs: "client/scenario", env: []string{"SUPERCLUSTER_SDKS=all", "SUPERCLUSTER_SCENARIO_ENTRIES=10000"}},
			{
				tiers: "all", dirs: "secrets/rotation", run: "TestPostgres", flags: "-run TestPostgres/load",
				env: []string{"SUPERCLUSTER_ROTATIONS=200"},
			},
			{tiers: "all", dirs: "test/node", run: "TestVaultAPI", seeds: 15},
			{
				tiers: "all", dirs: "test/node", run: "TestVaultLogins_(AgainstVault|LeaveNoRecords)", seeds: 5,
				env: []string{"SUPERCLUSTER_VAULT_LOGINS=100000"},
			},
			{tiers: "all", dirs: "test/node", run: "TestMeshCA_RotationUnderLoad", env: []string{"SUPERCLUSTER_LEAF_ROTATIONS=1000"}},
			{tiers: "all", dirs: "waf/engine", run: "TestPrefilter", seeds: 30},
			{tiers: "all", dirs: "federation/internal/move", seeds: 10},
			{tiers: "all", dirs: "test/engines", run: "TestEngines_Differential", seeds: 20},
			{tiers: "all", dirs: "test/engines", run: "Explain", seeds: 10},
			{tiers: "all", dirs: "test/proxies", run: "TestPeers_Seeds", seeds: 7.5},
			{tiers: "all", dirs: "proxy/internal/httpserver", env: []string{"SUPERCLUSTER_PROXY_BODY_MB=5120"}},
			{tiers: "all", dirs: "federation/feed", run: "Property", seeds: 15},
			{tiers: "all", dirs: "region", run: "TestMembers_Seeds", seeds: 5},
		},
	},
	{
		name: "seeds-consul", about: "all seeds of the comparison with Consul",
		paths: apis + "test/differential/",
		steps: []step{
			{tiers: "all", dirs: "test/differential", run: "TestDifferential_Consul", skip: "^TestDifferential_ConsulACLs$", seeds: 25},
			{tiers: "all", dirs: "test/differential", run: "^TestDifferential_ConsulACLs$", seeds: 50},
		},
	},
	{
		name: "seeds-operator", about: "all seeds of operator actions in one process",
		paths: regions,
		steps: []step{{tiers: "all", dirs: "federation", run: "TestOperatorActions", seeds: 10}},
	},
	{
		name: "counts", about: "many watchers, leases, endpoints and imports",
		paths: apis + "xds/ migrate/ test/programs/",
		steps: []step{
			{tiers: "all", dirs: "api/server", run: "TestEtcdKeys_ManyWatchersAndLeases", env: []string{"SUPERCLUSTER_ETCD_SCALE=1"}},
			{
				tiers: "all", dirs: "xds", run: "TestSidecar_ChangedInstanceBuildsOnlyItsOwnResources",
				env: []string{"SUPERCLUSTER_ALL_SIDECARS=1"},
			},
			{
				tiers: "all", dirs: "api/consul", run: "TestCatalog_BlockingQueries|TestFront_BlockingQueriesEnd",
				env: []string{"SUPERCLUSTER_BLOCKING_QUERIES=5000"},
			},
			{tiers: "all", dirs: "region/lease", run: "TestKeeper_ManyLeases", env: []string{"SUPERCLUSTER_LEASES=100000"}},
			{tiers: "all", dirs: "migrate/nginx", run: "TestImport_Random", seeds: 10},
			{tiers: "all", dirs: "migrate/nginx", run: "TestImport_RoutesSelect", seeds: 75},
			{tiers: "all", dirs: "migrate/haproxy", run: "TestImport_Random", seeds: 17},
			{
				tiers: "all", dirs: "test/programs", run: "TestThirdParty_DiscoveryScale", flags: "-parallel 1",
				env: []string{"SUPERCLUSTER_DISCOVERY_ENDPOINTS=10000", thirdParty},
			},
		},
	},
	{
		name: "fuzz-1", about: "fuzz targets for 30 s each, shard 1 of 2",
		paths: `.*\.go$ tools/fuzz.sh`, make: "fuzz FUZZTIME=30s SHARD=1/2",
	},
	{
		name: "fuzz-2", about: "fuzz targets for 30 s each, shard 2 of 2",
		paths: `.*\.go$ tools/fuzz.sh`, make: "fuzz FUZZTIME=30s SHARD=2/2",
	},
	{
		name: "ui", about: "all browser tests",
		paths: "ui/ api/ cmd/supercluster/demo/ tools/ui.sh", make: "test-ui",
	},
	{
		name: "docs", about: "the site of the manual, and its links",
		paths: `docs/ .*\.md$ tools/docs`, make: "docs",
	},
	{
		name: "clients", about: "the client libraries and their scenarios",
		paths: "client/ api/ internal/protocol/batch/ federation/failover/ tools/clients.sh", make: "test-clients",
	},
	{
		name: "clients-released", about: "the client libraries of 0.5.0 against the current server",
		paths: apis + "tools/clients.sh", make: "test-clients-released",
	},
	{
		name: "programs", about: "third-party programs",
		paths: apis + "migrate/ test/programs/ test/node/ conformance/consul/ tools/third-party.sh", make: "test-programs",
	},
	{
		name: "conformance", about: "the suites of etcd and Consul",
		paths: apis + "conformance/ tools/etcd-", make: "test-etcd test-consul test-etcd-differential",
	},
	{
		name: "deploy", about: "packages, the image and the chart",
		paths: "deploy/ cmd/ node/ node/config/ docs/ tools/version.sh", make: "test-deploy",
	},
	{
		name: "kube-mesh", about: "injection and the mesh in a real cluster",
		paths: cluster + traffic, make: "test-kubernetes RUN=^Test(Mesh$|Ordinary)/^envoy",
	},
	{
		name: "kube-mesh-builtin", about: "injection and the mesh with built-in sidecars",
		paths: cluster + traffic, make: "test-kubernetes RUN=^Test(Mesh$|Ordinary)/^builtin",
	},
	{
		name: "kube-mesh-mixed", about: "calls between sidecars of both engines",
		paths: cluster + traffic, make: "test-kubernetes RUN=^Test(Mesh$|Ordinary)/^mixed",
	},
	{
		name: "kube-controller", about: "the mesh guide, its upgrade, and the controller",
		paths: cluster + traffic, make: "test-kubernetes RUN=^Test(MeshGuide|MeshUpgrade|Controller)",
	},
	{
		name: "kube-policies", about: "policies of pods, and hosts of Ingresses",
		paths: cluster + traffic, make: "test-kubernetes RUN=^Test(Enforcement|IngressHosts)",
	},
	{
		name: "kube-servers", about: "upgrades, scaling and lost volumes in a real cluster",
		paths: cluster + store, make: "test-kubernetes RUN=^TestServers",
	},
	{
		name: "kube-chart", about: "certificates, gateways and federation in a real cluster",
		paths: cluster + "federation/ secrets/acme/ secrets/tlsfiles/ internal/certs/", make: "test-kubernetes RUN=^TestChart",
	},
	{
		name: "kube-resources", about: "custom resources in a real cluster",
		paths: cluster + "api/gen/ registry/", make: "test-kubernetes RUN=^TestCustomResources",
	},
	{
		name: "kube-gateway", about: "the suite of the Gateway API with the built-in proxy",
		paths: gateway, make: "test-gateway-api ENGINE=builtin",
	},
	{
		name: "kube-gateway-envoy", about: "the suite of the Gateway API with Envoy",
		paths: gateway, make: "test-gateway-api ENGINE=envoy",
	},
	{
		name: "kube-injection", about: "the delay that injection adds to a pod",
		paths: cluster + "xds/redirect/ xds/proxystatus/", make: "bench BENCH=injection",
	},
	{
		name: "story", about: "the tutorial, with the package and the image",
		paths: cluster + "cmd/ migrate/ docs/getting-started/", make: "test-story",
	},
	{
		name: "bench", about: "the benchmark gate",
		paths: product + "bench/ tools/bench.sh tools/server.pgo", make: "bench BENCH=gate",
	},
	{
		name: "demo", about: "the tour",
		paths: regions + traffic + "chaos/", make: "demo",
	},
	{
		name: "chaos", about: "fault plans, killed leaders and upgrades",
		paths: regions + "limits/ chaos/", make: "chaos",
	},
	{
		name: "chaos-full", about: "fault plans on real processes",
		paths: regions + "chaos/", make: "chaos-full",
	},
	{
		name: "chaos-survival", about: "fault plans on a group of regions",
		paths: regions + "api/ chaos/", make: "chaos-survival",
	},
	{
		name: "chaos-bugs", about: "seeded bugs, which tests and faults must find",
		paths: regions + "chaos/ tools/overlay.sh", make: "chaos-bugs",
	},
	{
		name: "chaos-scenes", about: "lost regions and long partitions",
		paths: regions + "chaos/", make: "chaos-scenes",
	},
	{
		name: "chaos-power", about: "power loss and corrupted files",
		paths: store + "chaos/", make: "chaos-power",
	},
	{
		name: "chaos-operator", about: "restores, adoptions and removals of regions",
		paths: regions + "secrets/ chaos/", make: "chaos-operator",
	},
	{
		name: "chaos-data", about: "moves and restores of every kind of data",
		paths: regions + apis + "chaos/", make: "chaos-data",
	},
	{
		name: "chaos-moves", about: "moves of a home under writes",
		paths: regions + "chaos/", make: "chaos-moves",
	},
	{
		name: "soak", about: "every feature under random faults",
		paths: product + "chaos/", make: "soak",
	},
}

// suites are the tests of the other make targets and of .ci/run.
var suites = []part{
	{
		name: "test", about: "the unit tests and the end-to-end suite",
		env: []string{fewerCollections}, steps: []step{{tiers: "unit,e2e"}},
	},
	{
		name: "integration", about: "the integration tests, including an upgrade from the last release",
		env: []string{fewerCollections}, builds: []binary{lastRelease},
		steps: []step{
			// Each of these packages starts several processes, so fewer run at once.
			{tiers: "integration", dirs: largest + "./...", without: alone, atOnce: defaultAtOnce * 3 / 4},
			{tiers: "integration", dirs: alone, atOnce: 1},
		},
	},
	{
		name: "race-core", about: "the unit tests of region, federation, xds and proxy under the race detector",
		// By default, each binary waits a second at its exit for races of leftover goroutines. goleak already rejects those.
		steps: []step{{tiers: "unit", dirs: core, without: pure + besideCore, race: true, env: []string{"GORACE=atexit_sleep_ms=0 $GORACE"}}},
	},
	{
		name: "prepare", about: "only compiles the dependencies of race-core",
		builds: []binary{{
			env: withCgo, command: "go list -race -export -test $(go list " + core + `| grep -vxF "$(go list ` + besideCore + `)") >/dev/null`,
		}},
	},
	{
		name: "covered", about: "the tests that tools/cover.sh measures",
		steps: []step{{tiers: "unit,e2e,integration", dirs: largest + "./...", without: alone + "bench/... kubernetes/..."}},
	},
}
