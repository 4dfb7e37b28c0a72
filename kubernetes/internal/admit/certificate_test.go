package admit

import (
	"crypto/x509"
	"testing"
	"time"

	registration "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	kube "sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"supercluster/test/testutil/must"
)

func TestCertificate_StaysTrustedDuringRenewal(t *testing.T) {
	const object, host = "{metadata: {name: c}, webhooks: [{name: w}]}", "c.mesh.svc"
	mutating, validating := parse[registration.MutatingWebhookConfiguration](t, object), parse[registration.ValidatingWebhookConfiguration](t, object)
	secret, key := parse[corev1.Secret](t, object), kube.ObjectKey{Name: "c"}
	api := fake.NewFakeClient(mutating, validating, secret)
	a, b := &Certificate{Client: api, Secret: key, Host: host, Configuration: "c"}, &Certificate{Client: api, Secret: key, Host: host, Configuration: "c"}
	step := func(c *Certificate, ahead time.Duration) *x509.Certificate {
		t.Helper()
		must.NoError(t, c.check(t.Context(), time.Now().Add(ahead)))
		for _, object := range []kube.Object{mutating, validating, secret} {
			must.NoError(t, api.Get(t.Context(), key, object))
		}
		for _, bundle := range [][]byte{mutating.Webhooks[0].ClientConfig.CABundle, validating.Webhooks[0].ClientConfig.CABundle} {
			roots := x509.NewCertPool()
			roots.AppendCertsFromPEM(bundle)
			for _, replica := range []*Certificate{a, b} {
				if serving, err := replica.Get(nil); err == nil {
					_, err = serving.Leaf.Verify(x509.VerifyOptions{Roots: roots, DNSName: host})
					must.NoError(t, err)
				}
			}
		}
		return c.serving.Load().Leaf
	}
	first := step(a, 0)
	if versions := mutating.ResourceVersion + secret.ResourceVersion; !step(b, 0).Equal(first) || versions != mutating.ResourceVersion+secret.ResourceVersion {
		t.Fatal("the second replica did not adopt the certificate without a write")
	}
	if !step(a, 300*24*time.Hour).Equal(first) || !step(b, 0).Equal(first) {
		t.Fatal("a new certificate is served before the API servers can trust it")
	}
	if second := step(a, 0); second.Equal(first) || !step(b, 0).Equal(second) {
		t.Fatal("the replicas did not switch to the new certificate")
	}
	secret.Data, mutating.Webhooks[0].ClientConfig.CABundle = nil, nil
	must.NoError(t, api.Update(t.Context(), secret))
	must.NoError(t, api.Update(t.Context(), mutating))
	step(b, 0)
}
