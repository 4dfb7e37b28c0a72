package traffic

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"sync"
	"time"

	"supercluster/client"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/errtext"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/inputfile"
	"supercluster/internal/base/lifecycle"
	"supercluster/xds/resources"
)

// followedSecret is a file through which Envoy receives a part of its credentials.
type followedSecret struct {
	what  string
	read  func() ([]byte, error)
	write func([]byte) error

	current []byte
	failed  bool
}

func (s *followedSecret) update() error {
	secret, err := s.read()
	if err != nil || bytes.Equal(secret, s.current) {
		return err
	}
	if err = s.write(secret); err == nil {
		s.current = secret
	}
	return err
}

// followCredentials gives Envoy its token, its certificate and the CA, and each new version until stop is called.
// They expire, and a proxy that the servers reject receives no changes and cannot renew its workload certificate.
func (r *proxyRun) followCredentials(ctx context.Context, token client.TokenSource) (stop func(), err error) {
	secrets := r.secretsOfEnvoy(token)
	for _, s := range secrets {
		switch err := s.update(); {
		case err != nil && s.what != "token":
			return nil, cli.ExitCode{Code: 1, Err: err} // the code with which Envoy would exit
		case err != nil:
			return nil, err
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		for len(secrets) > 0 && lifecycle.Sleep(ctx, time.Second) {
			for _, s := range secrets {
				err := s.update()
				if err != nil && !s.failed {
					r.app.Remark("warning: %s; Envoy keeps the previous %s", errtext.Of(err), s.what)
				}
				s.failed = err != nil
			}
		}
	})
	return func() { cancel(); running.Wait() }, nil
}

func (r *proxyRun) secretsOfEnvoy(token client.TokenSource) (all []*followedSecret) {
	dir, files := r.config.Dir, r.resolved.TLS
	add := func(what string, write func([]byte) error, read func() ([]byte, error)) {
		all = append(all, &followedSecret{what: what, read: read, write: write})
	}
	if token != nil {
		add("token", dir.SetToken, func() ([]byte, error) {
			value, err := token()
			if err != nil {
				return nil, err
			}
			return resources.TokenSecret(value)
		})
	}
	if files != nil {
		add("CA", dir.SetCA, func() ([]byte, error) { return readCASecret(files.CA) })
	}
	if files != nil && files.Cert != "" {
		add("certificate", dir.SetCertificate, func() ([]byte, error) { return readCertificateSecret(files.Cert, files.Key) })
	}
	return all
}

func readCASecret(path string) ([]byte, error) {
	ca, err := inputfile.ReadText(path)
	if err == nil && !x509.NewCertPool().AppendCertsFromPEM(ca) {
		err = errors.New("it has no certificate")
	}
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "cannot use the CA file %s", path)
	}
	return resources.ServerCASecret(ca)
}

// readCertificateSecret fails during a renewal that has replaced only one of the files.
func readCertificateSecret(certPath, keyPath string) ([]byte, error) {
	chain, chainErr := inputfile.ReadText(certPath)
	key, keyErr := inputfile.ReadText(keyPath)
	err := cmp.Or(chainErr, keyErr)
	if err == nil {
		_, err = tls.X509KeyPair(chain, key)
	}
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "cannot use certificate %s with key %s", certPath, keyPath)
	}
	return resources.ClientCertificateSecret(chain, key)
}
