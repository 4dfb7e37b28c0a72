package client

import (
	"context"
	"net"
	"net/netip"
	"strings"

	"google.golang.org/grpc/metadata"

	"supercluster/internal/base/fault"
)

// maxToken is the size limit of a token. It leaves room for a JWT with many groups.
const maxToken = 32 << 10

// A TokenSource returns the bearer token for a call: an API token or a JWT. It is called for each
// call and each stream, possibly concurrently, so it can return a renewed token. An error fails the
// call.
type TokenSource func() (string, error)

// StaticToken returns a TokenSource that always returns the same token.
func StaticToken(token string) TokenSource {
	return func() (string, error) { return token, nil }
}

// CheckToken reports whether a token can be sent in a header. The error never contains the token.
func CheckToken(token string) error {
	switch {
	case token == "":
		return fault.New(fault.Invalid, "the token is empty")
	case len(token) > maxToken:
		return fault.New(fault.Invalid, "the token is larger than %s", fault.Size(maxToken))
	case strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' }):
		return fault.New(fault.Invalid, "the token must be one word of printable ASCII characters")
	}
	return nil
}

// IsLoopback reports whether an address (host:port) is on the loopback interface. These are the
// only addresses to which a token is sent without TLS. It does not resolve names.
func IsLoopback(address string) bool {
	host, _, _ := net.SplitHostPort(address) // a malformed address has no host
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && ip.IsLoopback()
}

// authorize adds the token to the metadata of a call, and returns it. Without a TokenSource, it
// returns the empty string.
func (c *Client) authorize(ctx context.Context) (context.Context, string, error) {
	if c.config.Token == nil {
		return ctx, "", nil
	}
	token, err := c.config.Token()
	if err == nil {
		err = CheckToken(token)
	}
	if err != nil {
		return ctx, "", err
	}
	return metadata.AppendToOutgoingContext(ctx, "authorization", "Bearer "+token), token, nil
}

// superseded reports whether a server rejected a token that the TokenSource has since replaced.
func (c *Client) superseded(token string, err error) bool {
	if token == "" || !fault.Is(err, fault.Denied) && !fault.Is(err, fault.Unauthenticated) {
		return false
	}
	current, err := c.config.Token()
	return err == nil && current != token
}
