package auth

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/go-jose/go-jose/v4"

	"supercluster/internal/fault"
	"supercluster/internal/syntax"
	"supercluster/registry"
)

const (
	// issuerTime bounds one request to an issuer, and maxDocument its answer in bytes.
	issuerTime  = 4 * time.Second
	maxDocument = 256 << 10
	// refetchPause is the least time between two fetches of one issuer's keys. Anybody can send tokens that name an unknown key.
	refetchPause = 5 * time.Second
	// staleKeys is how long after their time keys still count while their issuer does not answer.
	staleKeys = 24 * time.Hour
	// maxIssuers are remembered; the one that was asked longest ago makes room.
	maxIssuers = 1024
	// maxKeys of an issuer are used. A token without a key id is tried with each.
	maxKeys = 32
	// maxPending requests may wait for one issuer, so that one that hangs does not use up the proxies' calls for all.
	maxPending = 128
)

// source names the keys of an issuer. Without a URL they are found by discovery.
type source struct{ issuer, url string }

// provider is what an issuer says about itself. It is immutable.
type provider struct {
	Issuer        string   `json:"issuer"`
	JWKS          string   `json:"jwks_uri"`
	Authorization string   `json:"authorization_endpoint"`
	Token         string   `json:"token_endpoint"`
	Userinfo      string   `json:"userinfo_endpoint"`
	EndSession    string   `json:"end_session_endpoint"`
	AuthMethods   []string `json:"token_endpoint_auth_methods_supported"`

	keys []jose.JSONWebKey
}

// has reports whether there is a key with an id; the empty id stands for any.
func (p *provider) has(id string) bool {
	return id == "" || slices.ContainsFunc(p.keys, func(k jose.JSONWebKey) bool { return k.KeyID == id })
}

type issuerState struct {
	known          *provider
	fetched, tried time.Time
	err            error         // of the last fetch
	fetching       chan struct{} // closed when the fetch under way ends; nil: there is none
}

// issuers fetches and keeps the documents of issuers.
type issuers struct {
	client  *http.Client
	now     func() time.Time
	log     *slog.Logger
	life    context.Context // of fetches, which outlive the request that caused them
	end     context.CancelFunc
	running sync.WaitGroup

	mu      sync.Mutex
	all     map[source]*issuerState
	pending map[source]int
}

func newIssuers(cfg Config) *issuers {
	life, end := context.WithCancel(context.Background())
	return &issuers{
		client: &http.Client{Transport: cfg.Issuers, Timeout: issuerTime, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }},
		now:    cfg.Now, log: cfg.Log, life: life, end: end, all: map[source]*issuerState{}, pending: map[source]int{},
	}
}

func (i *issuers) close() {
	i.mu.Lock()
	i.end()
	i.mu.Unlock()
	i.running.Wait()
	i.client.CloseIdleConnections()
}

// provider returns what is known of an issuer. What is older than keep, or lacks the key with the id, is fetched again.
func (i *issuers) provider(ctx context.Context, from source, keep time.Duration, keyID string) (*provider, error) {
	p, wait, err := i.lookup(from, keep, keyID)
	if wait == nil {
		return p, err
	}
	err = i.bounded(from, func() error {
		select {
		case <-wait:
			return nil
		case <-ctx.Done():
			return fault.Wrap(fault.Unavailable, ctx.Err(), "timed out fetching the keys of %s", from.issuer)
		}
	})
	if err != nil && p == nil {
		return nil, err
	}
	p, _, err = i.lookup(from, keep, keyID)
	return p, err
}

// lookup returns usable keys or an error, begins a fetch if one is due, and returns its end if the caller should wait for that.
func (i *issuers) lookup(from source, keep time.Duration, keyID string) (p *provider, wait <-chan struct{}, err error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	s, now := i.state(from), i.now()
	age := now.Sub(s.fetched)
	if age < keep+staleKeys {
		p = s.known
	}
	lacks := p == nil || !p.has(keyID)
	if (lacks || age >= keep) && s.fetching == nil && now.Sub(s.tried) >= refetchPause && i.life.Err() == nil {
		s.fetching = make(chan struct{})
		i.running.Go(func() { i.refresh(from, s) })
	}
	// Under steady traffic no request waits for a refresh. After a quiet time one does, or a key that was withdrawn long ago would count once more.
	if lacks || age >= keep+refetchPause && s.err == nil {
		wait = s.fetching
	}
	if p == nil {
		err = cmp.Or[error](s.err, fault.New(fault.Unavailable, "the keys of %s have not been fetched yet", from.issuer))
	}
	return p, wait, err
}

// state finds or makes the state of an issuer. The caller holds mu.
func (i *issuers) state(from source) *issuerState {
	if s := i.all[from]; s != nil {
		return s
	}
	if len(i.all) >= maxIssuers {
		var oldest source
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

// bounded runs what waits for an issuer, unless maxPending requests do so already.
func (i *issuers) bounded(from source, wait func() error) error {
	count := func(by int) int {
		i.mu.Lock()
		defer i.mu.Unlock()
		if i.pending[from] += by; i.pending[from] == 0 {
			delete(i.pending, from)
		}
		return i.pending[from]
	}
	defer count(-1)
	if count(1) > maxPending {
		return fault.New(fault.Exhausted, "%d requests are already waiting for %s", maxPending, from.issuer)
	}
	return wait()
}

func (i *issuers) refresh(from source, s *issuerState) {
	p, err := i.fetch(i.life, from)
	if err != nil && i.life.Err() == nil {
		i.log.Warn("auth: cannot fetch the keys of an issuer", "issuer", from.issuer, "error", err)
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	if s.tried, s.err = i.now(), err; err == nil {
		s.known, s.fetched = p, s.tried
	}
	close(s.fetching)
	s.fetching = nil
}

func (i *issuers) fetch(ctx context.Context, from source) (*provider, error) {
	p := &provider{JWKS: from.url}
	if from.url == "" {
		if err := i.ask(ctx, strings.TrimSuffix(from.issuer, "/")+"/.well-known/openid-configuration", "", "", p); err != nil {
			return nil, err
		}
		if strings.Contains(p.Issuer, "{tenantid}") {
			return nil, fault.New(fault.Unavailable, "%s is a multi-tenant issuer, but a policy must have exactly one issuer", from.issuer).WithHint(registry.OneTenantHint)
		}
		if p.Issuer != from.issuer {
			return nil, fault.New(fault.Unavailable, "the discovery document of %s specifies the issuer %.200q", from.issuer, p.Issuer).WithHint("set the issuer to exactly that value")
		}
	}
	var set struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if err := i.ask(ctx, p.JWKS, "", "", &set); err != nil {
		return nil, err
	}
	if set.Keys == nil { // an empty list withdraws all keys
		return nil, fault.New(fault.Unavailable, "%.200q did not return a JWKS document", p.JWKS)
	}
	for _, text := range set.Keys {
		var k jose.JSONWebKey
		if k.UnmarshalJSON(text) == nil && signs(&k) && len(p.keys) < maxKeys {
			p.keys = append(p.keys, k)
		}
	}
	return p, nil
}

// ask reads JSON from an issuer; with a form by POST. Only https is spoken and no redirect followed: tenants choose the URLs, and must not
// reach the plain ports of this machine, such as Envoy's admin interface.
func (i *issuers) ask(ctx context.Context, url, credentials, form string, into any) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, strings.NewReader(form))
	if err != nil || !registry.IsHTTPS(url) {
		return fault.New(fault.Unavailable, "%.200q is not an https URL", url)
	}
	req.Header.Set("accept", "application/json")
	if credentials != "" {
		req.Header.Set(authorization, credentials)
	}
	if form != "" {
		req.Method = http.MethodPost
		req.Header.Set("content-type", "application/x-www-form-urlencoded")
	}
	res, err := i.client.Do(req)
	if err != nil {
		return fault.Wrap(fault.Unavailable, err, "the issuer is unreachable")
	}
	defer res.Body.Close()
	body := json.NewDecoder(withoutMark(io.LimitReader(res.Body, maxDocument)))
	var problem struct {
		Code string `json:"error"`
	}
	switch {
	case res.StatusCode/100 == 3:
		return fault.New(fault.Unavailable, "%.200q returned a redirect, and redirects are not followed", url).WithHint("use the URL that it redirects to")
	case res.StatusCode != http.StatusOK:
		if body.Decode(&problem) == nil && form != "" && problem.Code == "invalid_grant" {
			return fault.New(fault.Invalid, "the login has expired or was already used: reload the page")
		}
		return fault.New(fault.Unavailable, "%.200q returned status %d %.40q", url, res.StatusCode, problem.Code)
	case body.Decode(into) != nil:
		return fault.New(fault.Unavailable, "%.200q did not return valid JSON of at most %s", url, fault.Size(maxDocument))
	}
	return nil
}

// withoutMark skips a byte order mark, which a static file that was saved on Windows may have.
func withoutMark(r io.Reader) io.Reader {
	buffered := bufio.NewReader(r)
	if start, _ := buffered.Peek(len(syntax.Mark)); string(start) == syntax.Mark {
		_, _ = buffered.Discard(len(start))
	}
	return buffered
}
