package auth

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"strings"
	"sync"

	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	"golang.org/x/crypto/bcrypt"

	"supercluster/internal/fault"
	"supercluster/registry"
)

// maxWaiting is how many requests of a tenant may wait for their password to be hashed. More are answered 503 at once.
const maxWaiting = 64

// passwords bounds the work of bcrypt. A request first queues within its tenant and then for a processor, so that a flood at one tenant delays
// another by one round of hashes.
type passwords struct {
	key    []byte // for consumer.verified
	places chan struct{}

	mu     sync.Mutex
	queues map[string]*queue // by tenant, while it has requests
}

type queue struct {
	places   chan struct{}
	requests int
}

func newPasswords(atOnce int) *passwords {
	return &passwords{key: []byte(rand.Text()), places: make(chan struct{}, atOnce), queues: map[string]*queue{}}
}

func (s *Server) byPassword(ctx context.Context, r *request) (*authv3.CheckResponse, error) {
	encoded := r.authorization("Basic")
	if r.policy.GetBasic() == nil || encoded == "" {
		return nil, nil
	}
	text, err := base64.StdEncoding.DecodeString(encoded)
	name, password, ok := strings.Cut(string(text), ":")
	if err != nil || !ok {
		return nil, fault.New(fault.Unauthenticated, "the credentials are not NAME:PASSWORD in base64")
	}
	c, err := s.consumers.find(credential{in: r.namespace(), username: name})
	if err != nil {
		return nil, err
	}
	if c == nil {
		c = s.consumers.decoy(r.namespace())
	}
	if err := s.passwords.verify(ctx, r.policy.GetTenant(), c, []byte(password)); err != nil {
		return nil, err
	}
	return r.admitConsumer(c.Consumer, authorization), nil
}

// verify checks the password of a consumer.
func (p *passwords) verify(ctx context.Context, tenant string, c *consumer, password []byte) error {
	mac := hmac.New(sha256.New, p.key)
	mac.Write(password)
	sum := [sha256.Size]byte(mac.Sum(nil))
	if c.knownBy(sum) {
		return nil
	}
	return p.inTurn(ctx, tenant, func() error {
		if c.knownBy(sum) { // a request before this one had the same
			return nil
		}
		hash := []byte(c.GetPasswordHash())
		cost, _ := bcrypt.Cost(hash) // records of other regions were not validated here
		if cost > registry.MaxPasswordCost || bcrypt.CompareHashAndPassword(hash, password) != nil {
			return fault.New(fault.Unauthenticated, "the name or the password is wrong")
		}
		c.verified.Store(&sum)
		return nil
	})
}

func (c *consumer) knownBy(sum [sha256.Size]byte) bool {
	known := c.verified.Load()
	return known != nil && hmac.Equal(known[:], sum[:])
}

// inTurn runs work once it has a place.
func (p *passwords) inTurn(ctx context.Context, tenant string, work func() error) error {
	q, requests := p.count(tenant, 1)
	defer p.count(tenant, -1)
	if requests > maxWaiting+cap(p.places) {
		return fault.New(fault.Exhausted, "%d passwords wait to be checked", maxWaiting).WithHint("limit the requests of each client, or run more of this program")
	}
	for _, places := range []chan struct{}{q.places, p.places} {
		select {
		case places <- struct{}{}:
			defer func() { <-places }()
		case <-ctx.Done():
			return fault.Wrap(fault.Unavailable, ctx.Err(), "a password waited too long to be checked")
		}
	}
	return work()
}

// count changes the number of a tenant's requests, and returns it with the queue.
func (p *passwords) count(tenant string, by int) (*queue, int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	q := p.queues[tenant]
	if q == nil {
		q = &queue{places: make(chan struct{}, cap(p.places))}
		p.queues[tenant] = q
	}
	if q.requests += by; q.requests == 0 {
		delete(p.queues, tenant)
	}
	return q, q.requests
}
