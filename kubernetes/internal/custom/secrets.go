package custom

import (
	"context"
	"crypto/sha256"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/validation"

	"supercluster/internal/base/fault"
	"supercluster/kubernetes/internal/owned"
	"supercluster/registry/kubekinds"
	"supercluster/registry/valid"
)

// secretAge is how long a Secret is used without reading it again. Secrets are not watched, so that the controller
// needs no permission to list them.
const secretAge = owned.Interval / 2

// offLoopback extends the version of ACME secrets. Servers keep the controller's certificates off their loopback interface when
// they store them. A certificate whose version lacks the suffix may be stored without that restriction, and is written again.
const offLoopback = "+8"

var secrets = corev1.SchemeGroupVersion.WithResource("secrets")

type secret struct {
	*corev1.Secret
	readAt time.Time
}

// secretReader returns the Secret that a field names.
type secretReader func(field, name string, want corev1.SecretType) (*corev1.Secret, error)

func inlineSecret(field string) error {
	return fault.Field(field, "cannot be set in a custom resource").WithHint("use %s", kubekinds.SecretField)
}

// withSecrets returns the spec of a certificate with the contents of its Secrets in place of their names, and a
// version of the ACME secrets that reveals nothing about them. A mistake in the resource is an Invalid fault.
func withSecrets(o *object, read secretReader) (spec map[string]any, version string, err error) {
	spec = runtime.DeepCopyJSON(o.spec)
	for _, field := range []string{"chain", "key"} {
		if _, inline := spec[field]; inline {
			return nil, "", inlineSecret(field)
		}
	}
	take := func(fields map[string]any, path string, want corev1.SecretType, entries map[string]string) (*corev1.Secret, error) {
		name, _ := fields[kubekinds.SecretField].(string)
		delete(fields, kubekinds.SecretField)
		s, err := read(path+kubekinds.SecretField, name, want)
		for field, entry := range entries {
			switch _, inline := fields[field]; {
			case inline:
				return nil, inlineSecret(path + field)
			case err != nil:
			case len(s.Data[entry]) == 0:
				err = fault.Field(path+kubekinds.SecretField, "the Secret %s is incomplete", name)
			default:
				fields[field] = strings.TrimSpace(string(s.Data[entry]))
			}
		}
		return s, err
	}
	if spec["acme"] == nil {
		_, err := take(spec, "", corev1.SecretTypeTLS, map[string]string{"chain": corev1.TLSCertKey, "key": corev1.TLSPrivateKeyKey})
		return spec, "", err
	}
	if _, both := spec[kubekinds.SecretField]; both {
		return nil, "", fault.Field(kubekinds.SecretField, "cannot be combined with `acme`")
	}
	var versions []byte
	for _, path := range kubekinds.ACMESecrets() {
		value, _, _ := unstructured.NestedFieldNoCopy(spec, strings.Split(path, ".")...) // the parser reports a wrong type
		if fields, ok := value.(map[string]any); ok {
			s, err := take(fields, path+".", kubekinds.ACMESecretType, map[string]string{"secret": kubekinds.ACMESecretKey})
			if err != nil {
				return nil, "", err
			}
			versions = fmt.Appendf(versions, "%s/%s/%s ", s.Name, s.UID, s.ResourceVersion)
			version = fmt.Sprintf("%.8x", sha256.Sum256(versions))
		}
	}
	return spec, version, nil
}

func checkSecretName(field, name string) error {
	if len(validation.IsDNS1123Subdomain(name)) > 0 {
		return fault.Field(field, "must be the name of a Secret in this namespace")
	}
	return nil
}

func (c *Controller) readSecret(ctx context.Context, g *group, namespace, field, name string, want corev1.SecretType) (*corev1.Secret, error) {
	if err := checkSecretName(field, name); err != nil {
		return nil, err
	}
	s, known := g.secrets[name]
	if !known {
		s = secret{&corev1.Secret{}, c.Now()}
		in, err := c.Cluster.Resource(secrets).Namespace(namespace).Get(ctx, name, metav1.GetOptions{})
		if err == nil {
			err = runtime.DefaultUnstructuredConverter.FromUnstructured(in.Object, s.Secret)
		}
		if err != nil && !apierrors.IsNotFound(err) {
			return nil, err
		}
	}
	if s.Type != want { // the same text for both, so that the status does not reveal which Secrets exist
		return nil, fault.Field(field, "this namespace has no Secret %s of type %s", valid.Quote(name), want)
	}
	g.secrets[name] = s
	return s.Secret, nil
}
