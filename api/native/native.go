package native

import (
	"context"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"go.opentelemetry.io/otel/metric"

	"supercluster/api/core"
	"supercluster/api/diagnosis"
	"supercluster/api/discovery"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/internal/inventory"
	"supercluster/api/kv"
	"supercluster/api/sso"
	"supercluster/api/vault/vaultengines"
	"supercluster/federation/adoption"
	"supercluster/federation/drain"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/timeline"
	"supercluster/secrets/envelope"
	"supercluster/secrets/keyring"
	"supercluster/secrets/replica"
)

// Config holds the dependencies of the native API. Core, Region, Views, Log and Meter are required.
type Config struct {
	// Timeline is nil where none is recorded.
	Timeline *timeline.Recorder

	Core   *core.Core
	Region Region
	Views  Views
	// Subscriptions serves SubscriptionService.
	Subscriptions pb.SubscriptionServiceServer
	// SecretValues serves SecretService, and KeyRing serves KeyRingService.
	SecretValues SecretValues
	KeyRing      pb.KeyRingServiceServer
	// These serve the services of the mesh.
	MeshCA     pb.MeshCAServiceServer
	Workloads  pb.WorkloadServiceServer
	Intentions pb.IntentionServiceServer
	Graph      pb.GraphServiceServer
	// Keys serves keys, leases and locks.
	Keys kv.Parts
	// LocateToken returns the API and the namespace of a token with a grant, which may be in the group.
	LocateToken func(accessor string) (api string, in registry.NamespaceKey)
	// CheckInGroup has the group validate secrets and certificates. It is required with Survival.
	CheckInGroup func(context.Context, registry.NamespaceKey, *pb.CheckResourcesRequest) (*pb.CheckResourcesResponse, error)
	// Inventories has the other APIs by name. It may be filled after New, until the first call.
	Inventories map[string]inventory.Source
	// MeshProblem returns the reason why the region cannot issue workload identities, or nil.
	MeshProblem func(ctx context.Context) error
	// Replicas knows why a secret does not reach its regions. It may be nil.
	Replicas *replica.Runner
	// Engines has the state of the Vault API. It may be nil.
	Engines *vaultengines.Engines

	Members    Members           // nil if the membership cannot change
	Proxies    Proxies           // nil if this node serves no xDS clients
	Rollouts   Rollouts          // required once a rollout exists
	Schedules  Schedules         // nil if no backup schedules run
	Webhooks   Webhooks          // nil if no webhooks are delivered
	Discovery  discovery.Runner  // nil if no discovery providers run
	Federation Federation        // nil if the region has no identity
	Adopter    *adoption.Adopter // set together with Federation
	Survival   Survival          // set together with Federation
	Drains     *drain.Controller
	Issuers    *sso.Verifier // nil to fetch the keys of issuers only on demand

	// RegionName, Node, Version, Dev and TLS describe this node in responses.
	RegionName string
	Node       string
	Version    string
	Dev        bool
	TLS        bool
	// Certificates lists the certificates that an operator must renew. It may be nil.
	Certificates func() []*pb.Certificate
	// Metrics serves /metrics, some of which the doctor API reads. It may be nil.
	Metrics http.Handler
	// Secrets is the key that encrypts private keys, or nil if the node has none.
	Secrets *envelope.Key
	// Ring reports whether the node is sealed; may be nil.
	Ring *keyring.Ring
	// Unreadable has a function for each store of this node, which describes the secrets that a client cannot read from it.
	Unreadable []func(context.Context) ([]string, error)

	// SendTimeout limits how long a client may take to read one message of a backup.
	SendTimeout time.Duration
	// BackupTimeout limits how long a client may take to read a whole backup.
	BackupTimeout time.Duration
	// Stopping is closed when the node starts to shut down, which ends all streams.
	Stopping <-chan struct{}

	Log   *slog.Logger
	Meter metric.Meter
}

// API holds the state that the native services share.
type API struct {
	cfg      Config
	core     *core.Core
	backups  *backupMetrics
	login    pb.LoginServiceServer
	findings findings
	surveyor *diagnosis.Surveyor
	started  time.Time
	whole    sync.Mutex // held while a backup or a state hash reads the whole state
}

// New returns the native API of a node.
func New(cfg Config) (*API, error) {
	backups, err := newBackupMetrics(cfg.Meter)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, err, "cannot create the API metrics")
	}
	login, err := newLoginService(cfg)
	if err != nil {
		return nil, err
	}
	api := &API{cfg: cfg, core: cfg.Core, backups: backups, login: login, started: time.Now()}
	api.surveyor = api.newSurveyor()
	return api, nil
}
