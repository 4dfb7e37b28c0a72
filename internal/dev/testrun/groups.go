package main

// These are groups of paths, for part.paths. Each group ends with a space, so that + joins them.
// Most suites start their servers and proxies through cmd.
const (
	store   = "region/ node/ internal/tasks/ "
	regions = store + "federation/ registry/ "
	traffic = "cmd/ node/ xds/ proxy/ auth/ limits/ waf/ registry/ api/gen/ " +
		"secrets/acme/ secrets/tlsfiles/ internal/certs/ internal/security/ "
	apis = "cmd/ api/ node/ region/ registry/ secrets/ health/ dns/ agent/ " +
		"auth/oidc/ internal/security/ internal/protocol/batch/ "
	cluster = `cmd/ client/.*\.go$ kubernetes/ deploy/ test/kubernetes/ docs/kubernetes/ ` +
		"tools/kubernetes.sh tools/cluster.sh tools/proxies.sh registry/kube node/config/ "
	gateway = cluster + traffic + "migrate/kubernetes/gatewayapi/ conformance/gateway-api/ tools/gateway-api.sh "
	product = regions + traffic + apis + `audit/ webhook/ migrate/ client/ internal/ ui/.*\.go$ `
	// everyPart has the paths that concern all parts.
	everyPart = "go.mod go.sum Makefile tools/lean.mk tools/test.sh tools/install.sh tools/released.sh " +
		"internal/base/ test/testutil/ internal/dev/testrun/ "
)

// These are groups of packages, for step.dirs and step.without. They end with a space too.
const (
	core = "./region/... ./federation/... ./xds/... ./proxy/... "
	// These parts of the core link the API servers, which take long to compile for the race detector. The part "race" has them.
	besideCore = "./federation/drain/... ./federation/group ./federation/overrides/... " +
		"./federation/retirement ./federation/transfer ./proxy/standalone ./xds/xdsrelay "
	// The pure packages start no goroutines, so the race detector finds nothing in them.
	pure = `api/document/docfile api/origin api/refusal api/status client/flags cmd/supercluster/doctor cmd/supercluster/cli/auditing
		cmd/supercluster/cli/catalog cmd/supercluster/cli/federation cmd/supercluster/cli/resource cmd/supercluster/cli/security
		federation/feed federation/internal/move federation/link/protocol federation/liveness federation/local federation/placement
		health/check limits/rule region/backup region/record region/roster region/state secrets/envelope internal/base/chunks
		internal/base/fault internal/base/syntax node/config internal/security/dialguard internal/certs/pemtext
		federation/spill internal/telemetry/otelenv waf/engine xds/envoyconf xds/httpfilters xds/ir xds/resources registry
		registry/access registry/canary registry/format registry/plan registry/policy registry/rbac registry/secretspec
		registry/valid `
	// racedElsewhere have their own parts under the race detector, or do not run under it.
	racedElsewhere = "test/... chaos/... conformance/... kubernetes/... internal/dev/... api/server xds federation "
	// These suites count the requests that fail before a failover, so they must not compete with others for the CPU.
	alone = "chaos/demo chaos/leaders "
	// The largest suites start first, and have their own parts in the full tier.
	largest = "test/cli test/node test/engines federation "
	// These compare SuperCluster with other programs.
	comparisons = "test/differential test/proxies "
	// These need a cluster or further programs, which their own make targets provide.
	external = "conformance/... test/kubernetes test/programs "
)

// Under the race detector, these tests of test/node have their own parts.
const (
	ofRegions  = "^Test(Regions|Rejoin|Retire|MeshRegions|SecretHomes|SecretRegions|SharedAccess)"
	ofSurvival = "^TestSurvival_"
)

const (
	// Most tests have heaps of a few megabytes, which the default setting collects constantly. Some tests of the full
	// tier measure memory, so they keep the default.
	fewerCollections = "GOGC=400"
	thirdParty       = "SUPERCLUSTER_THIRD_PARTY=${SUPERCLUSTER_THIRD_PARTY:-$PWD/.tools/third-party}"
)

// The race detector requires cgo, with which Pebble imports a C library for zstd that no test uses. Optimizing it is slow.
var withCgo = []string{"CGO_ENABLED=1", "CGO_CFLAGS=-O0 -DZSTD_NO_INLINE"}

var (
	currentServer = binary{variable: "SUPERCLUSTER_BINARY", file: "bin/supercluster"} // make builds it
	// raceServer replaces currentServer, so that the race detector also watches the processes that the tests start.
	raceServer = binary{
		variable: "SUPERCLUSTER_BINARY", file: "bin/supercluster-race", env: withCgo,
		command: "go build -race -ldflags=-w -o bin/supercluster-race ./cmd/supercluster",
	}
	nextRelease = binary{
		variable: "NEXT_SUPERCLUSTER", file: "bin/supercluster-next",
		command: `go build -ldflags=-w -overlay "$(tools/overlay.sh next_release .generate/next_release)" ` +
			"-o bin/supercluster-next ./cmd/supercluster",
	}
	lastRelease = binary{
		variable: "PREVIOUS_SUPERCLUSTER", file: "bin/supercluster-previous", command: "tools/released.sh bin/supercluster-previous",
	}
)
