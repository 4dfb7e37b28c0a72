package oidc

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/go-jose/go-jose/v4"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
)

const (
	// StaleKeys is how long keys stay valid after they were due for a refresh, while their issuer
	// does not respond.
	StaleKeys = 24 * time.Hour
	// refetchPause is the minimum time between two fetches of an issuer's keys, because anyone can
	// send tokens that name an unknown key.
	refetchPause = 5 * time.Second
	// maxIssuers limits the cache. The issuer that was contacted longest ago is evicted.
	maxIssuers = 1024
	// maxPending limits the requests that wait for one issuer, so that an unresponsive issuer does
	// not hold up the requests for others.
	maxPending = 128
)

// Source identifies the keys of an issuer.
type Source struct {
	Issuer string
	// URL is the location of the key set. If it is empty, discovery provides it.
	URL string
	// CA holds PEM certificates that replace the trusted CAs of the transport.
	CA string
	// Service, if set, replaces URL and discovery.
	Service Service
}

// Provider is the discovery document of an issuer, and its keys. It is immutable.
type Provider struct {
	Issuer              string   `json:"issuer"`
	JWKS                string   `json:"jwks_uri"`
	Authorization       string   `json:"authorization_endpoint"`
	DeviceAuthorization string   `json:"device_authorization_endpoint"`
	Token               string   `json:"token_endpoint"`
	Userinfo            string   `json:"userinfo_endpoint"`
	EndSession          string   `json:"end_session_endpoint"`
	AuthMethods         []string `json:"token_endpoint_auth_methods_supported"`

	keys    []jose.JSONWebKey
	version *keyVersion
}

// HasKeys reports whether the provider has any key that can verify tokens.
func (p *Provider) HasKeys() bool { return len(p.keys) > 0 }

// has reports whether the provider has a key with an ID. The empty ID matches any key.
func (p *Provider) has(id string) bool {
	return id == "" || slices.ContainsFunc(p.keys, func(k jose.JSONWebKey) bool { return k.KeyID == id })
}

type issuerState struct {
	known          *Provider
	fetched, tried time.Time
	err            error         // of the last fetch
	fetching       chan struct{} // closed when the fetch in flight ends; nil if there is none
}

// Config configures Providers. Every field is optional.
type Config struct {
	// Transport carries the requests to issuers that have no CA of their own.
	Transport http.RoundTripper
	Now       func() time.Time
	// FetchService returns at most limit bytes of a key set. Only sources with a Service require it.
	FetchService func(ctx context.Context, from Service, limit int) ([]byte, error)
	// Client, if set, returns the client for all requests to a source. It replaces Transport.
	Client func(from Source) *http.Client
	// PlainKeySets accepts a Source.URL with http.
	PlainKeySets bool
	// MaxPending limits the requests that wait for one issuer. The default is 128.
	MaxPending int
	// OnError is called for each failed fetch.
	OnError func(issuer string, err error)
}

// Providers fetches and caches the discovery documents and keys of issuers.
type Providers struct {
	cfg     Config
	client  *http.Client
	life    context.Context // of fetches, which outlive the request that caused them
	end     context.CancelFunc
	running sync.WaitGroup

	mu      sync.Mutex
	all     map[Source]*issuerState
	pending map[Source]int
}

// NewProviders returns an empty cache. Close stops the fetches that its methods start.
func NewProviders(cfg Config) *Providers {
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	cfg.MaxPending = cmp.Or(cfg.MaxPending, maxPending)
	life, end := context.WithCancel(context.Background())
	return &Providers{
		cfg: cfg, client: newClient(cfg.Transport, requestTimeout), life: life, end: end,
		all: map[Source]*issuerState{}, pending: map[Source]int{},
	}
}

// Close cancels the fetches in flight and waits for them.
func (i *Providers) Close() {
	i.mu.Lock()
	i.end()
	i.mu.Unlock()
	i.running.Wait()
	i.client.CloseIdleConnections()
}

// Get returns the provider of a source. It fetches the provider again if the cached one is older
// than keep or lacks the key with the given ID.
func (i *Providers) Get(ctx context.Context, from Source, keep time.Duration, keyID string) (*Provider, error) {
	p, wait, err := i.lookup(from, keep, keyID)
	if wait == nil {
		return p, err
	}
	err = i.Bounded(from, func() error {
		if !lifecycle.Await(ctx, wait) {
			return fault.Wrap(fault.Unavailable, ctx.Err(), "timed out fetching the keys of %s", from.Issuer)
		}
		return nil
	})
	if err != nil && p == nil {
		return nil, err
	}
	p, _, err = i.lookup(from, keep, keyID)
	return p, err
}

// Prefetch starts a fetch if the cached provider is older than keep. It does not wait.
func (i *Providers) Prefetch(from Source, keep time.Duration) {
	_, _, _ = i.lookup(from, keep, "") // Config.OnError reports a failure
}

// lookup returns usable keys or an error, and starts a fetch if one is due. If the caller should
// wait for that fetch, wait is closed when it ends.
func (i *Providers) lookup(from Source, keep time.Duration, keyID string) (p *Provider, wait <-chan struct{}, err error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	s, now := i.state(from), i.cfg.Now()
	age := now.Sub(s.fetched)
	if age < keep+StaleKeys {
		p = s.known
	}
	lacks := p == nil || !p.has(keyID)
	if (lacks || age >= keep) && s.fetching == nil && now.Sub(s.tried) >= refetchPause && i.life.Err() == nil {
		s.fetching = make(chan struct{})
		i.running.Go(func() { i.refresh(from, s) })
	}
	// Under steady traffic, no request waits for a refresh. After an idle period, requests do wait,
	// so that a key that was withdrawn long ago is not accepted again.
	if lacks || age >= keep+refetchPause && s.err == nil {
		wait = s.fetching
	}
	if p == nil {
		err = cmp.Or[error](s.err, fault.New(fault.Unavailable, "the keys of %s have not been fetched yet", from.Issuer))
	}
	return p, wait, err
}

// state returns the state of an issuer, and creates it if necessary. The caller holds mu.
func (i *Providers) state(from Source) *issuerState {
	if s := i.all[from]; s != nil {
		return s
	}
	if len(i.all) >= maxIssuers {
		var oldest Source
		for k, s := range i.all {
			if s.fetching == nil && (i.all[oldest] == nil || s.tried.Before(i.all[oldest].tried)) {
				oldest = k
			}
		}
		delete(i.all, oldest)
	}
	i.all[from] = &issuerState{}
	return i.all[from]
}

// Bounded calls a function that waits for an issuer, unless too many requests already wait for it.
func (i *Providers) Bounded(from Source, wait func() error) error {
	count := func(by int) int {
		i.mu.Lock()
		defer i.mu.Unlock()
		if i.pending[from] += by; i.pending[from] == 0 {
			delete(i.pending, from)
		}
		return i.pending[from]
	}
	defer count(-1)
	if count(1) > i.cfg.MaxPending {
		return fault.New(fault.Exhausted, "%d requests are already waiting for %s", i.cfg.MaxPending, from.Issuer)
	}
	return wait()
}

func (i *Providers) refresh(from Source, s *issuerState) {
	p, err := i.fetch(i.life, from)
	if err != nil && i.life.Err() == nil && i.cfg.OnError != nil {
		i.cfg.OnError(from.Issuer, err)
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	if s.tried, s.err = i.cfg.Now(), err; err == nil {
		if s.known != nil {
			s.known.version.replaced.Store(true)
		}
		s.known, s.fetched, p.version = p, s.tried, &keyVersion{fetched: s.tried}
	}
	close(s.fetching)
	s.fetching = nil
}
