package controller

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/discovery"
	"k8s.io/klog/v2"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	kube "sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/healthz"
	"sigs.k8s.io/controller-runtime/pkg/metrics"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"
	"sigs.k8s.io/controller-runtime/pkg/webhook"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"

	"supercluster/internal/base/fault"
	"supercluster/kubernetes/internal/admit"
)

// run assembles the controller, and blocks until ctx ends or the leader loses its lease.
func run(ctx context.Context, s *settings) error {
	logger := logr.FromSlogHandler(slog.NewJSONHandler(os.Stderr, nil))
	ctrl.SetLogger(logger)
	klog.SetLogger(logger)
	certificate := &admit.Certificate{
		Secret: kube.ObjectKey{Namespace: s.namespace, Name: s.name + "-webhook"},
		Host:   s.name + "." + s.namespace + ".svc", Configuration: s.name + "." + s.namespace,
	}
	manager, err := newManager(s, certificate)
	if err != nil {
		return fault.Wrap(fault.Unavailable, err, "cannot connect to Kubernetes")
	}
	live, liveErr := kube.New(manager.GetConfig(), kube.Options{HTTPClient: manager.GetHTTPClient(), Mapper: manager.GetRESTMapper()})
	raw, rawErr := discovery.NewDiscoveryClientForConfigAndClient(manager.GetConfig(), manager.GetHTTPClient())
	if err := errors.Join(liveErr, rawErr); err != nil {
		return err
	}
	var system corev1.Namespace
	if err := live.Get(ctx, kube.ObjectKey{Name: metav1.NamespaceSystem}, &system); err != nil {
		return fault.Wrap(fault.Unavailable, err, "cannot identify the cluster")
	}
	s.Audience, certificate.Client = fmt.Sprintf("supercluster/%s/%s/%s", s.region, s.cluster, system.UID), live

	region := newRegion(s)
	if err := region.connect(); err != nil {
		return err
	}
	defer region.close()
	r := &reconciler{
		settings: s, region: region, cache: manager.GetCache(), live: live, recorder: manager.GetEventRecorder("supercluster.io/controller"), now: time.Now,
		lookUp: net.DefaultResolver.LookupNetIP,
		fetch: func(ctx context.Context, path string) ([]byte, error) {
			return raw.RESTClient().Get().AbsPath(path).DoRaw(ctx)
		},
	}
	metrics.Registry.MustRegister(writes, problems, lastSurvey)
	g, err := r.addGateways(ctx, manager)
	if err != nil {
		return err
	}
	if err := errors.Join(r.addCustomResources(manager, g), r.watch(ctx, manager), r.addWebhooks(manager, certificate)); err != nil {
		return err
	}
	return manager.Start(ctx)
}

func newManager(s *settings, certificate *admit.Certificate) (ctrl.Manager, error) {
	config, err := ctrl.GetConfig()
	if err != nil {
		return nil, err
	}
	secure := func(c *tls.Config) { c.GetCertificate, c.MinVersion = certificate.Get, tls.VersionTLS13 }
	return ctrl.NewManager(config, ctrl.Options{
		Cache:                  cache.Options{DefaultTransform: slim, DefaultUnsafeDisableDeepCopy: new(true), ReaderFailOnMissingInformer: true},
		WebhookServer:          webhook.NewServer(webhook.Options{Port: 9443, TLSOpts: []func(*tls.Config){secure}}),
		Metrics:                metricsserver.Options{BindAddress: ":8080"},
		HealthProbeBindAddress: ":8081",

		LeaderElection: true, LeaderElectionID: s.name, LeaderElectionNamespace: s.namespace, LeaderElectionReleaseOnCancel: true,
		RetryPeriod: new(time.Second), // a handover must be shorter than the shutdown delay of pods
	})
}

func (r *reconciler) addWebhooks(manager ctrl.Manager, certificate *admit.Certificate) error {
	server := manager.GetWebhookServer()
	injector := &admit.Injector{
		Config: r.Config, Cache: manager.GetCache(), Live: manager.GetAPIReader(), ServiceWait: time.Second,
		Granted: r.nameIsGranted, Taken: r.nameIsTaken,
	}
	server.Register("/inject", &admission.Webhook{Handler: injector})
	server.Register("/verify", &admission.Webhook{Handler: admission.HandlerFunc(admit.Verify)})
	server.Register("/verify-service", &admission.Webhook{Handler: admit.ServiceVerifier{Live: manager.GetAPIReader(), Joins: r.joins}})
	server.Register("/verify-labels", &admission.Webhook{Handler: admit.LabelVerifier{Live: manager.GetAPIReader(), StaysOut: r.staysOut}})
	// The manager starts the certificate's loop after the webhook server, and once the caches are filled.
	ready := func(*http.Request) error {
		_, err := certificate.Get(nil)
		return err
	}
	return errors.Join(manager.Add(certificate), manager.AddReadyzCheck("webhook", ready), manager.AddHealthzCheck("ping", healthz.Ping))
}
