// Package kubernetes is the discovery provider for the EndpointSlices of a Kubernetes cluster.
//
// It lists and watches them over HTTP. Each EndpointSlice is a group. Services of different namespaces are never
// merged. Calls of Follow must not overlap.
package kubernetes

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/inputfile"
	"supercluster/internal/base/retry"
	"supercluster/registry/discovery"
	"supercluster/registry/discovery/httpsource"
)

const (
	serviceAccountDir = "/var/run/secrets/kubernetes.io/serviceaccount"
	// relistEvery bounds the time for which a watch can miss changes, as it does after the cluster's etcd was restored.
	relistEvery = 10 * time.Minute
	// maxExpirations is how often lists may expire in quick succession before that is an error.
	maxExpirations = 4
)

type provider struct {
	spec *pb.KubernetesDiscovery
	env  discovery.Environment
	// address is nil for in_cluster.
	address *url.URL
	// accountDir has the token and the CA of the pod's service account.
	accountDir string
	// namespaces has one empty name if all namespaces are followed.
	namespaces []string
	catalog    *catalog
}

// New is the discovery.Factory for Kubernetes.
func New(spec *pb.Discovery, env discovery.Environment) (discovery.Provider, error) {
	k := spec.GetKubernetes()
	p := &provider{spec: k, env: env, accountDir: serviceAccountDir, catalog: newCatalog(k.GetQualifyNames(), env)}
	p.catalog.namespaces = k.GetNamespaces()
	if p.namespaces = slices.Compact(slices.Sorted(slices.Values(k.GetNamespaces()))); len(p.namespaces) == 0 {
		p.namespaces = []string{""}
	}
	if !k.GetInCluster() {
		var err error
		if p.address, err = httpsource.ParseAddress("kubernetes.address", k.GetAddress()); err != nil {
			return nil, err
		}
	}
	return p, nil
}

// Follow implements discovery.Provider. It lists again, without returning, when a watch has expired.
func (p *provider) Follow(ctx context.Context, sink discovery.Sink) error {
	settings, err := p.settings(ctx)
	if err != nil {
		return err
	}
	api := &apiServer{client: httpsource.New(settings), selector: p.spec.GetSelector()}
	defer api.client.Close()
	for expirations := 0; ; {
		start := time.Now()
		err := p.listAndWatch(ctx, api, sink)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if expirations++; time.Since(start) > watchTime {
			expirations = 0
		}
		if err != nil && (!fault.Is(err, fault.Compacted) || expirations > maxExpirations) {
			return err
		}
		p.env.Log.Debug("listing the EndpointSlices again", "reason", err)
		retry.Sleep(ctx, retry.Pause(retry.FirstPause, retry.MaxPause, expirations+1))
	}
}

// listAndWatch returns nil when it is time for the next list.
func (p *provider) listAndWatch(ctx context.Context, api *apiServer, sink discovery.Sink) error {
	listed, versions := p.catalog.newListing(), make([]string, len(p.namespaces))
	for i, namespace := range p.namespaces {
		var err error
		if versions[i], err = api.list(ctx, namespace, listed.add); err != nil {
			return err
		}
	}
	p.catalog.replace(listed, sink)
	until := time.Now().Add(relistEvery)
	watches, ctx := errgroup.WithContext(ctx)
	for i, namespace := range p.namespaces {
		w := &watch{api: api, namespace: namespace, version: versions[i], catalog: p.catalog, sink: sink}
		watches.Go(func() error { return w.run(ctx, until) })
	}
	return watches.Wait()
}

func (p *provider) settings(ctx context.Context) (s httpsource.Settings, err error) {
	s = httpsource.Settings{
		Product: "Kubernetes", Address: p.address, Dial: p.env.Dial, Token: httpsource.SecretToken(p.env.Secret, p.spec.GetTokenSecret()),
		DeniedHint: "use a valid token that may list and watch endpointslices in the API group discovery.k8s.io",
	}
	if p.spec.GetInCluster() {
		return p.inCluster(s)
	}
	s.TLS, err = p.env.TLS(ctx, p.spec.GetTls())
	return s, err
}

// inCluster takes the address and the credentials from the pod in which the server runs.
func (p *provider) inCluster(s httpsource.Settings) (httpsource.Settings, error) {
	host, port := os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT")
	if host == "" || port == "" {
		return s, fault.New(fault.Invalid, "in_cluster requires a server that runs in a pod, but KUBERNETES_SERVICE_HOST or KUBERNETES_SERVICE_PORT is not set").
			WithHint("set address and token_secret instead")
	}
	ca, err := p.accountFile("ca.crt")
	if err != nil {
		return s, err
	}
	s.TLS = &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12}
	if !s.TLS.RootCAs.AppendCertsFromPEM(ca) {
		return s, fault.New(fault.Invalid, "the file ca.crt of the pod's service account contains no certificate")
	}
	s.Address = &url.URL{Scheme: "https", Host: net.JoinHostPort(host, port)}
	s.Token = func(context.Context) ([]byte, error) { return p.accountFile("token") }
	return s, nil
}

func (p *provider) accountFile(name string) ([]byte, error) {
	data, err := inputfile.Read(filepath.Join(p.accountDir, name))
	if err != nil {
		return nil, fault.New(fault.Invalid, "cannot read the pod's service account: %v", err).
			WithHint("set automountServiceAccountToken on the pods of the servers")
	}
	return data, nil
}
