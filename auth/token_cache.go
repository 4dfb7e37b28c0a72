package auth

import (
	"crypto/sha256"
	"strings"
	"sync"

	"supercluster/auth/oidc"
)

// tokenCacheBytes bounds the estimated memory of the verified tokens.
const tokenCacheBytes = 64 << 20

// tokenRules are the compiled `jwt` settings of a policy.
type tokenRules struct {
	// id is equal for equal settings, so routes share their tokens and keep them across changes.
	id  [sha256.Size]byte
	get func() *oidc.Rules
}

type tokenKey struct {
	rules [sha256.Size]byte
	token string
}

type verifiedToken struct {
	proof   oidc.Proof
	verdict *Verdict
	bytes   int
}

// tokenCache remembers valid tokens. When it is full, it evicts random ones.
type tokenCache struct {
	mu    sync.RWMutex
	all   map[tokenKey]*verifiedToken
	bytes int
}

func (c *tokenCache) get(k tokenKey) *verifiedToken {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.all[k]
}

func (c *tokenCache) put(k tokenKey, proof oidc.Proof, v *Verdict) {
	const copies = 3                 // the token, the header and the texts of the claims
	k.token = strings.Clone(k.token) // or it would retain all headers of its request
	t := &verifiedToken{proof, v, copies*len(k.token) + overhead(v.Claims)}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.all == nil {
		c.all = map[tokenKey]*verifiedToken{}
	}
	c.remove(k)
	for other := range c.all {
		if c.bytes+t.bytes <= tokenCacheBytes {
			break
		}
		c.remove(other)
	}
	c.all[k], c.bytes = t, c.bytes+t.bytes
}

func (c *tokenCache) remove(k tokenKey) {
	if t := c.all[k]; t != nil {
		c.bytes -= t.bytes
		delete(c.all, k)
	}
}

// overhead estimates the memory of a JSON value, apart from its texts.
func overhead(value any) int {
	const perValue, perObject = 64, 384
	bytes := perValue
	switch value := value.(type) {
	case map[string]any:
		bytes += perObject
		for _, v := range value {
			bytes += overhead(v)
		}
	case []any:
		for _, v := range value {
			bytes += overhead(v)
		}
	}
	return bytes
}
