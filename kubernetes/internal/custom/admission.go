package custom

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/kubekinds"
	"supercluster/registry/valid"
)

// Handle is the validating webhook. It reads neither Secrets nor the region, so the result does not depend on the
// order of manifests, and reveals nothing to a dry run. It works before Start, and in replicas that do not lead.
func (c *Controller) Handle(_ context.Context, request admission.Request) admission.Response {
	at := slices.IndexFunc(c.kinds, func(k kubekinds.Kind) bool { return k.Name == request.Kind.Kind })
	if at < 0 {
		return admission.Allowed("").WithWarnings("this version of the controller does not know the kind " + request.Kind.Kind)
	}
	var in, old unstructured.Unstructured
	if err := in.UnmarshalJSON(request.Object.Raw); err != nil {
		return admission.Errored(http.StatusBadRequest, err)
	}
	// The labels and finalizers of a stored resource can be changed even if it is invalid.
	if old.UnmarshalJSON(request.OldObject.Raw) == nil && reflect.DeepEqual(old.Object["spec"], in.Object["spec"]) {
		return admission.Allowed("")
	}
	if err := valid.UnreservedLabel("metadata.namespace", request.Namespace); err != nil {
		return admission.Denied(fault.TextOf(err))
	}
	p, err := c.validate(c.parse(unit{c.kinds[at], request.Namespace}, &in))
	switch {
	case err != nil:
		return admission.Errored(http.StatusInternalServerError, err)
	case p.invalid != "":
		return admission.Denied(p.invalid)
	}
	return admission.Allowed("").WithWarnings(p.warnings...)
}

func (c *Controller) validate(o *object) (parsed, error) {
	if o.policy != nil && o.invalid == "" {
		if field := o.policy.RefusedField(c.Namespace); field != "" {
			return parsed{invalid: field + " cannot be used with an Ingress, because its proxies belong to another namespace"}, nil
		}
	}
	if !o.UsesSecrets() {
		return o.parsed, nil
	}
	if o.Record == record.KindConsumer {
		return c.checkConsumer(o), nil
	}
	spec, _, err := withSecrets(o, sampleSecret)
	if fault.Is(err, fault.Invalid) {
		return parsed{invalid: fault.TextOf(err)}, nil
	}
	if err != nil {
		return parsed{}, err
	}
	return c.prepare(o, spec), nil
}

// sampleSecret stands for any valid Secret of a certificate. It is never stored.
func sampleSecret(field, name string, want corev1.SecretType) (*corev1.Secret, error) {
	if err := checkSecretName(field, name); err != nil {
		return nil, err
	}
	if want == corev1.SecretTypeTLS {
		return sampleKeyPair()
	}
	key := strings.Repeat("A", 64) // valid in both alphabets of Base64
	if strings.Contains(field, ".webhook.") {
		key = "whsec_" + key
	}
	return &corev1.Secret{Data: map[string][]byte{kubekinds.ACMESecretKey: []byte(key)}}, nil
}

var sampleKeyPair = sync.OnceValues(func() (*corev1.Secret, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{DNSNames: []string{"sample.invalid"}, NotAfter: time.Now().AddDate(10, 0, 0)}
	chain, chainErr := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	private, keyErr := x509.MarshalPKCS8PrivateKey(key)
	return &corev1.Secret{Data: map[string][]byte{
		corev1.TLSCertKey:       pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: chain}),
		corev1.TLSPrivateKeyKey: pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}),
	}}, errors.Join(chainErr, keyErr)
})
