package setup

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"supercluster/internal/base/fault"
)

// The Secrets do not have the label app.kubernetes.io/instance, because Argo CD would prune them.
const (
	managerLabel = "app.kubernetes.io/managed-by"
	manager      = "supercluster-setup"
)

// files is the data of a Secret.
type files = map[string][]byte

// find returns a Secret, and whether it exists.
func (j *job) find(ctx context.Context, name string) (*corev1.Secret, bool, error) {
	var secret corev1.Secret
	err := j.cluster.Get(ctx, client.ObjectKey{Namespace: j.namespace, Name: name}, &secret)
	if err != nil && !apierrors.IsNotFound(err) {
		return nil, false, fault.Wrap(fault.Unavailable, err, "cannot read Secret %s", name)
	}
	return &secret, err == nil, nil
}

// read returns the data of a Secret that must exist.
func (j *job) read(ctx context.Context, name string) (files, error) {
	secret, found, err := j.find(ctx, name)
	if err != nil {
		return nil, err
	}
	if !found {
		return nil, fault.New(fault.Invalid, "Secret %s is missing", name).WithHint("restore it from your copy; see %s", guide)
	}
	return secret.Data, nil
}

func (j *job) create(ctx context.Context, name string, data files) error {
	secret := &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: j.namespace, Name: name, Labels: map[string]string{managerLabel: manager}},
		Data:       data,
	}
	if data[corev1.TLSCertKey] != nil {
		secret.Type = corev1.SecretTypeTLS
	}
	if err := j.cluster.Create(ctx, secret); err != nil {
		return fault.Wrap(fault.Unavailable, err, "cannot create Secret %s", name)
	}
	j.report("created Secret %s", name)
	return nil
}

// inDirectory calls use with a private, temporary directory that contains data.
func inDirectory[T any](data files, use func(dir string) (T, error)) (result T, err error) {
	dir, err := os.MkdirTemp("", "secret-")
	if err != nil {
		return result, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	for name, content := range data {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			return result, err
		}
	}
	return use(dir)
}
