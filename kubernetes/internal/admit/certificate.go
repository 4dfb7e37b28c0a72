package admit

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	registration "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/util/cert"
	"k8s.io/client-go/util/keyutil"
	kube "sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/retry"
)

const (
	lifetime      = 365 * 24 * time.Hour
	renewBefore   = 120 * 24 * time.Hour
	checkInterval = 10 * time.Second
	// previousKey is the key of the replaced certificate, which stays trusted while replicas still serve it.
	previousKey = "previous.crt"
)

// Certificate is the self-signed serving certificate that the replicas share through a Secret.
type Certificate struct {
	// Client must not read from a cache.
	Client kube.Client
	// Secret must exist, so that the controller needs no permission to create Secrets.
	Secret kube.ObjectKey
	// Host is the DNS name of the webhooks' Service, and Configuration the name of both webhook configurations.
	Host, Configuration string

	serving atomic.Pointer[tls.Certificate]
	// published is the certificate that the last check found in the configurations, or put there.
	published []byte
}

// Get is the GetCertificate function of a TLS server.
func (c *Certificate) Get(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	if serving := c.serving.Load(); serving != nil {
		return serving, nil
	}
	return nil, fault.New(fault.Unavailable, "the webhook has no certificate yet")
}

// NeedLeaderElection makes the manager run Start in every replica.
func (*Certificate) NeedLeaderElection() bool { return false }

// Start keeps the certificate valid and trusted until ctx ends.
func (c *Certificate) Start(ctx context.Context) error {
	for {
		pause := checkInterval
		if err := c.check(ctx, time.Now()); err != nil && ctx.Err() == nil {
			if pause = time.Second; !apierrors.IsConflict(err) {
				log.FromContext(ctx).Error(err, "cannot maintain the webhook's certificate")
			}
		}
		if !retry.Sleep(ctx, pause) {
			return nil
		}
	}
}

func (c *Certificate) check(ctx context.Context, now time.Time) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	var (
		mutating   registration.MutatingWebhookConfiguration
		validating registration.ValidatingWebhookConfiguration
		secret     corev1.Secret
	)
	// The Secret is read last, so that publishing an outdated certificate fails with a conflict.
	key := kube.ObjectKey{Name: c.Configuration}
	if err := errors.Join(c.Client.Get(ctx, key, &mutating), c.Client.Get(ctx, key, &validating), c.Client.Get(ctx, c.Secret, &secret)); err != nil {
		return err
	}
	pair, err := tls.X509KeyPair(secret.Data[corev1.TLSCertKey], secret.Data[corev1.TLSPrivateKeyKey])
	if err != nil || pair.Leaf.NotAfter.Sub(now) < renewBefore || pair.Leaf.VerifyHostname(c.Host) != nil {
		if pair, err = c.renew(ctx, &secret); err != nil {
			return err
		}
	}
	if err := c.publish(ctx, &mutating, &validating, slices.Concat(secret.Data[corev1.TLSCertKey], secret.Data[previousKey])); err != nil {
		return err
	}
	// The API servers get one interval to load a new bundle.
	if c.serving.Load() == nil || bytes.Equal(c.published, pair.Leaf.Raw) {
		c.serving.Store(&pair)
	}
	c.published = pair.Leaf.Raw
	return nil
}

func (c *Certificate) renew(ctx context.Context, secret *corev1.Secret) (tls.Certificate, error) {
	chain, key, err := selfSigned(c.Host, time.Now())
	if err != nil {
		return tls.Certificate{}, err
	}
	previous := secret.Data[corev1.TLSCertKey]
	if serving := c.serving.Load(); serving != nil { // the Secret may have been emptied
		previous = pem.EncodeToMemory(&pem.Block{Type: cert.CertificateBlockType, Bytes: serving.Leaf.Raw})
	}
	secret.Data = map[string][]byte{corev1.TLSCertKey: chain, corev1.TLSPrivateKeyKey: key, previousKey: previous}
	if err := c.Client.Update(ctx, secret); err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(chain, key)
}

func selfSigned(host string, now time.Time) (certPEM, keyPEM []byte, err error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	template := &x509.Certificate{
		DNSNames: []string{host}, NotBefore: now.Add(-time.Hour), NotAfter: now.Add(lifetime),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	template.Subject.CommonName = "SuperCluster webhook"
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, nil, err
	}
	keyPEM, err = keyutil.MarshalPrivateKeyToPEM(key)
	return pem.EncodeToMemory(&pem.Block{Type: cert.CertificateBlockType, Bytes: der}), keyPEM, err
}

func (c *Certificate) publish(ctx context.Context, m *registration.MutatingWebhookConfiguration, v *registration.ValidatingWebhookConfiguration, bundle []byte) error {
	changed := map[kube.Object]bool{}
	set := func(owner kube.Object, config *registration.WebhookClientConfig) {
		if !bytes.Equal(config.CABundle, bundle) {
			config.CABundle, changed[owner] = bundle, true
		}
	}
	for i := range m.Webhooks {
		set(m, &m.Webhooks[i].ClientConfig)
	}
	for i := range v.Webhooks {
		set(v, &v.Webhooks[i].ClientConfig)
	}
	for object := range changed {
		if err := c.Client.Update(ctx, object); err != nil {
			return err
		}
	}
	return nil
}
