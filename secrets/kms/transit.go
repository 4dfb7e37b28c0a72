package kms

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"net/http"
	"strings"
	"sync"
	"time"

	wrapping "github.com/hashicorp/go-kms-wrapping/v2"
	"github.com/hashicorp/go-kms-wrapping/wrappers/transit/v2"
	"github.com/hashicorp/vault/api"

	"supercluster/internal/base/fault"
)

// Config names a key of a transit engine.
type Config struct {
	Address, Namespace string
	// Mount is `transit` if it is empty.
	Mount, Key string
	// TokenFile and CA are paths. They are read on every use.
	TokenFile, CA string
}

// Transit is a key of a transit engine.
type Transit struct {
	cfg Config

	mu      sync.Mutex
	session *session // nil until the engine has responded
	// renewed is the token that was last renewed, and renewAt the time of its next renewal.
	renewed  string
	renewAt  time.Time
	renewErr error
	// refused is the last refusal of a first test. It is repeated for a while, because each such test
	// leaves an idle connection behind.
	refused refusal
}

type refusal struct {
	token string
	until time.Time
	err   error
}

// session is a wrapper that has passed its first test.
type session struct {
	wrapper *transit.Wrapper
	client  *api.Client
	ca      []byte
}

// New returns a Transit. It does not connect.
func New(cfg Config) (*Transit, error) {
	cfg.Mount = cmp.Or(strings.Trim(cfg.Mount, "/"), "transit")
	return &Transit{cfg: cfg}, checkEnvironment()
}

// Name identifies the key.
func (t *Transit) Name() string { return "transit:" + t.cfg.Mount + "/" + t.cfg.Key }

// Encrypt encrypts with the newest version of the key.
func (t *Transit) Encrypt(ctx context.Context, plain []byte) ([]byte, error) {
	s, err := t.connect(ctx)
	if err != nil {
		return nil, err
	}
	blob, err := s.wrapper.Encrypt(ctx, plain)
	return blob.GetCiphertext(), t.explain(err, s.client.Token())
}

// Decrypt decrypts the result of Encrypt.
func (t *Transit) Decrypt(ctx context.Context, encrypted []byte) ([]byte, error) {
	s, err := t.connect(ctx)
	if err != nil {
		return nil, err
	}
	plain, err := s.wrapper.Decrypt(ctx, &wrapping.BlobInfo{Ciphertext: encrypted})
	return plain, t.explain(err, s.client.Token())
}

// Close closes the idle connections.
func (t *Transit) Close() { t.setSession(nil) }

func (t *Transit) setSession(s *session) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.session != nil {
		t.session.client.CloneConfig().HttpClient.CloseIdleConnections()
	}
	t.session = s
}

// connect returns a session with the current contents of the token and CA files.
func (t *Transit) connect(ctx context.Context) (*session, error) {
	token, ca, err := t.readFiles()
	if err != nil {
		return nil, err
	}
	t.mu.Lock()
	s := t.session
	t.mu.Unlock()
	if s == nil || !bytes.Equal(s.ca, ca) {
		if s, err = t.dial(ctx, token); err != nil {
			return nil, t.explain(err, token)
		}
		s.ca = ca
		t.setSession(s)
	}
	s.client.SetToken(token)
	return s, nil
}

func (t *Transit) dial(ctx context.Context, token string) (*session, error) {
	if err := t.probe(ctx); err != nil {
		return nil, err
	}
	t.mu.Lock()
	last := t.refused
	t.mu.Unlock()
	if last.token == token && time.Now().Before(last.until) {
		return nil, last.err
	}
	w, done := transit.NewWrapper(), make(chan error, 1)
	// SetConfig encrypts a test value and ignores its context. It gives up after a minute.
	go func() {
		_, err := w.SetConfig(ctx, wrapping.WithDisallowEnvVars(true), wrapping.WithConfigMap(map[string]string{
			"address": t.cfg.Address, "namespace": t.cfg.Namespace, "mount_path": t.cfg.Mount, "key_name": t.cfg.Key,
			"token": token, "tls_ca_cert": t.cfg.CA, "disable_renewal": "true",
		}))
		done <- err
	}()
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case err := <-done:
		if err != nil {
			t.mu.Lock()
			defer t.mu.Unlock()
			t.refused = refusal{token, time.Now().Add(retryAfter), err}
			return nil, err
		}
	}
	inner, ok := w.GetClient().(*transit.TransitClient)
	if !ok {
		return nil, fault.New(fault.Internal, "the transit wrapper has an unknown client")
	}
	client := inner.GetApiClient()
	client.SetMaxRetries(0) // the key ring retries
	return &session{wrapper: w, client: client}, nil
}

// probe finds a server that is down or sealed without the retries and the long timeout of SetConfig.
func (t *Transit) probe(ctx context.Context) error {
	cfg := api.DefaultConfig()
	cfg.Address, cfg.MaxRetries = t.cfg.Address, 0
	if err := cmp.Or(cfg.Error, cfg.ConfigureTLS(&api.TLSConfig{CACert: t.cfg.CA})); err != nil {
		return err
	}
	defer cfg.HttpClient.CloseIdleConnections()
	client, err := api.NewClient(cfg)
	if err != nil {
		return err
	}
	client.ClearToken()
	status, err := client.Sys().SealStatusWithContext(ctx)
	var response *api.ResponseError
	switch {
	case errors.As(err, &response) && response.StatusCode < http.StatusInternalServerError:
		return nil // a proxy may allow only the transit paths
	case err == nil && status.Sealed:
		return &api.ResponseError{StatusCode: http.StatusServiceUnavailable, Errors: []string{"Vault is sealed"}}
	default:
		return err
	}
}

const (
	// retryAfter is the time after which a refused test or a failed renewal is repeated.
	retryAfter = 5 * time.Second
	// renewAtMost is the longest time between renewals.
	renewAtMost = time.Hour
)

// Renew renews the token when a third of its lifetime has passed, or when the file has a new one. It
// returns the error of the last attempt. A token that is not renewable is left to whatever writes the file.
func (t *Transit) Renew(ctx context.Context) error {
	token, _, err := t.readFiles()
	if err != nil {
		return err
	}
	t.mu.Lock()
	due, last := token != t.renewed || time.Now().After(t.renewAt), t.renewErr
	t.mu.Unlock()
	if !due {
		return last
	}
	wait, err := t.renew(ctx)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.renewed, t.renewAt, t.renewErr = token, time.Now().Add(wait), err
	return err
}

func (t *Transit) renew(ctx context.Context) (wait time.Duration, err error) {
	s, err := t.connect(ctx)
	if err != nil {
		return retryAfter, err
	}
	secret, err := s.client.Auth().Token().RenewSelfWithContext(ctx, 0)
	var response *api.ResponseError
	switch {
	case errors.As(err, &response) && response.StatusCode == http.StatusBadRequest:
		return renewAtMost, nil
	case err != nil:
		return retryAfter, t.explain(err, s.client.Token())
	case secret == nil || secret.Auth == nil || secret.Auth.LeaseDuration <= 0:
		return renewAtMost, nil
	default:
		return min(time.Duration(secret.Auth.LeaseDuration)*time.Second/3, renewAtMost), nil
	}
}
