package gateways

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	corev1 "k8s.io/api/core/v1"
	kube "sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"supercluster/internal/base/lifecycle"
	"supercluster/internal/base/retry"
	"supercluster/kubernetes/internal/catalog"
	"supercluster/kubernetes/internal/inject"
	"supercluster/migrate/kubernetes/gatewayapi"
)

// Name is the controllerName of the GatewayClasses, and the controller of the IngressClasses, that are served.
const Name = "supercluster.io/gateway-controller"

const (
	// callTimeout limits a request to the API server.
	callTimeout = 10 * time.Second
	// idle is the time after which a loop repeats its work without a reason.
	idle = 30 * time.Second
	// concurrency limits the requests that one loop has open.
	concurrency = 16
)

type ref = gatewayapi.Reference

// Config has the settings and the connections of a Controller.
type Config struct {
	// GatewayAPI and Ingress select the APIs to serve.
	GatewayAPI, Ingress bool
	// Proxy has the settings of the proxies.
	Proxy inject.Config
	// PullSecrets are the names of the image pull Secrets in each namespace with proxies.
	PullSecrets []string
	// Namespace and Release are the namespace and the name of the controller.
	Namespace, Release string
	// Cluster is the name of the issuer, and Owner identifies the controller in all regions.
	Cluster, Owner string

	Live kube.WithWatch
	// Cache has all Namespaces, Services and EndpointSlices. Its owner reports their changes to [Controller.Changed].
	Cache    kube.Reader
	Region   grpc.ClientConnInterface
	Registry Registry
	// Report receives all current problems. Calls do not overlap.
	Report func([]catalog.Problem)
}

// Needs is what gateways need in a namespace, apart from their documents.
type Needs struct {
	Backends map[gatewayapi.Backend]bool
	// Targets are those that proxies may use. The value is false for one that the latest routes no longer have.
	Targets map[gatewayapi.Target]bool
	// Proxies is set if proxies run in the namespace. Accounts are their ServiceAccounts, in sorted order.
	Proxies  bool
	Accounts []string
	// Verifiers are those of Accounts whose proxies check API keys and passwords.
	Verifiers []string
	// Visitors are the ServiceAccounts of other namespaces whose proxies check those of this one, as NAMESPACE/NAME in sorted order.
	Visitors []string
}

// Registry registers backends, and gives proxies their permissions and the CA. No method blocks.
type Registry interface {
	// Ready reports whether the records with this controller's owner are known to be those of this cluster.
	Ready() bool
	// Require replaces the needs of all namespaces. Unless complete is set, the backends that are registered stay.
	// The result has a channel for each namespace whose needs are not met yet, which is closed when they are.
	Require(needs map[string]Needs, complete bool) map[string]<-chan struct{}
	// Resolve returns the registry's service and named port for a port of a Service.
	Resolve(*corev1.Service, gatewayapi.Backend) (service, port string)
	// Version changes when Resolve may have another result for the same arguments.
	Version() uint64
}

// PolicySource has the custom resources that are policies.
type PolicySource interface {
	// Policies fails until all of them have been listed.
	Policies() ([]gatewayapi.Policy, error)
	// Unwritten returns the namespaces with a new policy for a Service that is neither written nor refused yet,
	// and a channel that is closed at the next change.
	Unwritten() (namespaces map[string]bool, changed <-chan struct{})
	// OnChange registers a function that is called when the result of Policies may have changed.
	OnChange(func())
	// SetStatuses receives the statuses of all objects.
	SetStatuses(map[gatewayapi.Reference]*gatewayapi.Status)
}

// Controller serves gateways while Start runs.
type Controller struct {
	Config
	policies  PolicySource
	translate func(*gatewayapi.Cluster) *gatewayapi.Output
	mirror    mirror
	lookups   lookups

	wakePass, wakeCRDs, wakeDeploy, wakeDelivery, wakeStatus signal
	// dirty is set if the input of the translation may have changed.
	dirty atomic.Bool

	// These are the results of the loops. What they point to is never modified.
	bundles    atomic.Pointer[[]string]
	namespaces atomic.Pointer[[]string]
	fleets     atomic.Pointer[[]fleet]
	outcome    atomic.Pointer[outcome]
	undeployed atomic.Pointer[map[ref]string]
	deliveries atomic.Pointer[map[ref]delivery]
	// stall is the reason why nothing is translated, or nil.
	stall atomic.Pointer[string]

	running sync.WaitGroup
}

// New returns a controller that has not started.
func New(config Config) *Controller {
	c := &Controller{Config: config, translate: gatewayapi.Translate}
	for _, s := range []*signal{&c.wakePass, &c.wakeCRDs, &c.wakeDeploy, &c.wakeDelivery, &c.wakeStatus} {
		*s = make(signal, 1)
	}
	c.mirror.stores, c.lookups.all = map[string]*store{}, map[ref]*lookup{}
	c.undeployed.Store(&map[ref]string{})
	c.deliveries.Store(&map[ref]delivery{})
	return c
}

// UsePolicies adds policies to the translation. It must be called before Start.
func (c *Controller) UsePolicies(source PolicySource) {
	c.policies = source
	source.OnChange(c.Wake)
}

// Wake makes the controller translate again. It does not block.
func (c *Controller) Wake() {
	c.dirty.Store(true)
	c.wakePass.send()
}

// Start runs the controller until ctx ends. Only the leader calls it.
func (c *Controller) Start(ctx context.Context) error {
	c.watchBuiltInKinds(ctx)
	if c.GatewayAPI {
		c.loop(ctx, "cannot follow the CRDs of the Gateway API", c.wakeCRDs, (&crdFollower{Controller: c, known: map[string]crd{}}).run)
	} else {
		c.bundles.Store(new([]string))
	}
	c.loop(ctx, "cannot translate the routes", c.wakePass, newPasses(c).run)
	c.loop(ctx, "cannot list the namespaces of the region", nil, c.survey)
	c.loop(ctx, "cannot deploy the proxies of a gateway", c.wakeDeploy, (&deployer{Controller: c}).run)
	c.loop(ctx, "cannot read the state of the proxies", c.wakeDelivery, c.checkDeliveries)
	c.loop(ctx, "cannot write a status", c.wakeStatus, (&reporter{Controller: c, memory: map[ref]*memo{}}).run)
	c.running.Wait()
	return nil
}

// signal wakes a loop. Signals that arrive while the loop works count as one.
type signal chan struct{}

func (s signal) send() {
	lifecycle.Wake(s)
}

// loop runs step at once, after each signal, and after the time that it returns.
func (c *Controller) loop(ctx context.Context, failure string, wake signal, step func(context.Context) (time.Duration, error)) {
	c.running.Go(func() {
		backoff := retry.Backoff{First: 100 * time.Millisecond, Max: 5 * time.Second}
		for ctx.Err() == nil {
			pause, err := step(ctx)
			if err == nil {
				backoff.Reset()
			} else if pause = backoff.Next(); ctx.Err() == nil {
				log.FromContext(ctx).Error(err, failure)
			}
			select {
			case <-wake:
			case <-time.After(pause):
			case <-ctx.Done():
			}
		}
	})
}
