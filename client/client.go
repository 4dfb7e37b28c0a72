package client

import (
	"cmp"
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/retry"
	"supercluster/internal/protocol/batch"
)

const (
	// maxResponse is the size limit of a response. Pagination keeps lists far below it, but a
	// transaction may read 128 values.
	maxResponse = 160 << 20

	defaultConnectTimeout = 2 * time.Second
	defaultTimeout        = 10 * time.Second

	// window is the size of the HTTP/2 flow control windows. With a dynamic window, gRPC responds
	// to each message of a quiet stream with a ping, which triples the packets per update.
	window = 4 << 20

	// Keepalive pings detect a server that stops responding during a stream. Servers allow one
	// ping every 5 s.
	pingInterval, pingTimeout = 10 * time.Second, 5 * time.Second
)

// Config configures a [Client]. Only Servers is required.
type Config struct {
	// Servers are the gRPC addresses (host:port) of the servers, in the order in which they are tried.
	// The region of the first is the client's own. Servers of other regions get only lookups and calls
	// about federated records, while the own region is down. They also get the keys, leases and locks of a
	// namespace that survives the loss of its region. An address can name its region, as in
	// "dc1=10.0.0.1:8502". See docs/guides/client-failover.md.
	Servers []string
	// TLS enables TLS. If it is nil, connections are not encrypted.
	TLS *tls.Config
	// Token, if set, provides the bearer token that every call sends. It requires TLS, unless all
	// servers are loopback addresses. A server that receives a token ignores the client certificate.
	Token TokenSource
	// Tenant and Namespace are the scope of handles, lookups, registrations, and the config and secret
	// methods. Both are "default" by default. They do not apply to calls through the generated clients.
	Tenant, Namespace string
	// CacheFile, if set, is the path of a file that stores the last values of all handles, so that
	// the program can start while no server is reachable. It never contains secrets.
	CacheFile string
	// Timeout limits the first load of a handle and each call of a config, secret or registration
	// method, including retries. An earlier deadline of the context takes precedence. The default is 10 s.
	Timeout time.Duration
	// OnError, if set, receives background errors, such as a lost connection or a value that cannot
	// be decoded. An error that repeats is reported once. Calls are made one at a time.
	OnError func(err error)
	// UserAgent identifies the program to the servers.
	UserAgent string
	// ConnectTimeout is how long a server has to accept a connection, including the TLS handshake,
	// before the next server is tried. The default is 2 s.
	ConnectTimeout time.Duration
	// NoForward makes servers reject a unary call that they would forward to another region.
	NoForward bool
	// NoBatch sends each write as a separate call. By default, concurrent writes are sent together.
	NoBatch bool
	// OnRetry, if set, is called with the last error from a server when a call has been retried for
	// more than a second. It runs at most once per call, on the goroutine of that call.
	OnRetry func(err error)
	// OnRegion, if set, is called whenever a server has answered a call that may fail over. region is the
	// name of that server's region, or empty for the client's own. It runs on the goroutine of the call or
	// the stream, and must not block.
	OnRegion func(region string)
	// Hints are added to connection errors.
	Hints Hints
}

// Hints tell the user of a program how to fix a connection error, for example which flag to set.
// Every field is optional.
type Hints struct {
	// TLS is for a failed handshake, and for missing credentials if Credentials is empty.
	TLS string
	// Credentials is for a server that requires a client certificate or a token.
	Credentials string
	// Plaintext is for a server that does not accept gRPC without TLS.
	Plaintext string
	// Unreachable is for an address that cannot be dialed.
	Unreachable string
	// Unresponsive is for a connection attempt that timed out.
	Unresponsive string
	// Timeout is for a call that was sent and exceeded its deadline.
	Timeout string
	// Unsupported is for a server that is too old for a method.
	Unsupported string
}

// Client holds a connection to each server of a region. All calls go to the current server, and a
// retryable failure makes the next server current.
type Client struct {
	config Config
	conns  []*grpc.ClientConn
	// senders and seen have one element for each connection.
	senders []*batch.Sender
	seen    []sharedRevision
	// current is the index of the current server.
	current atomic.Int64
	// accepted is set after the first successful response. From then on, a closed connection does
	// not mean that the server requires a client certificate.
	accepted atomic.Bool
	regions  regions
	// federatedStream tells Next whether the stream that was opened last may fail over.
	federatedStream atomic.Bool

	hub           *hub
	lookups       lookups
	flagSets      sync.Map // of *FlagSet, by prefix
	registrations sync.Map // with *Registration as the key
	leases        sync.Map // with *Lease as the key
	detours       sync.Map // of *detour, by namespace
	closing       sync.Once
}

var _ grpc.ClientConnInterface = (*Client)(nil)

// New returns a client. It does not connect before the first call. The caller must call Close.
func New(config Config) (*Client, error) {
	if len(config.Servers) == 0 {
		return nil, fault.Field("Servers", "must contain at least one address")
	}
	if config.Timeout < 0 {
		return nil, fault.Field("Timeout", "must not be negative")
	}
	config.Servers, config.Timeout = slices.Clone(config.Servers), cmp.Or(config.Timeout, defaultTimeout)
	c := &Client{config: config, seen: make([]sharedRevision, len(config.Servers))}
	if err := c.regions.parse(config.Servers); err != nil {
		return nil, err
	}
	c.hub = newHub(c)
	for _, server := range config.Servers {
		conn, err := newConn(server, &config)
		if err != nil {
			_ = c.Close() // nothing is connected yet
			return nil, err
		}
		c.conns, c.senders = append(c.conns, conn), append(c.senders, batch.NewSender(conn))
	}
	return c, nil
}

func newConn(server string, config *Config) (*grpc.ClientConn, error) {
	if _, _, err := net.SplitHostPort(server); err != nil || strings.Contains(server, "://") {
		return nil, fault.New(fault.Invalid, "server %q is not host:port", server)
	}
	creds := insecure.NewCredentials()
	if config.TLS != nil {
		creds = credentials.NewTLS(config.TLS)
	} else if config.Token != nil && !IsLoopback(server) {
		return nil, fault.New(fault.Invalid, "a token is not sent to %s without TLS, because that is not a loopback address", server)
	}
	conn, err := grpc.NewClient("passthrough:///"+server,
		grpc.WithTransportCredentials(creds),
		grpc.WithDisableServiceConfig(),
		grpc.WithStaticStreamWindowSize(window),
		grpc.WithStaticConnWindowSize(window),
		grpc.WithUserAgent(config.UserAgent),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxResponse)),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: retry.FirstPause, Multiplier: 1.5, MaxDelay: retry.MaxPause},
			MinConnectTimeout: cmp.Or(config.ConnectTimeout, defaultConnectTimeout),
		}),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: pingInterval, Timeout: pingTimeout}))
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "cannot use server %q", server)
	}
	return conn, nil
}

// Close revokes the leases of the client, which releases its locks. It deregisters its instances,
// writes the cache file, stops all goroutines and closes all connections, which ends the calls and
// streams in flight. Handles keep their last value.
// Close does not wait for a callback that is running, so a callback can call it.
func (c *Client) Close() error {
	var errs []error
	c.closing.Do(func() {
		errs = append(errs, c.closeLeases(), c.hub.close(), c.closeRegistrations())
		c.lookups.clear()
		for i, conn := range c.conns {
			errs = append(errs, conn.Close())
			c.senders[i].Close()
		}
	})
	return errors.Join(errs...)
}

// Server returns the address of the current server.
func (c *Client) Server() string { return c.config.Servers[c.first(true)] }

// Next makes the next server current. Call it before reopening a stream that failed.
func (c *Client) Next() {
	if c.federatedStream.Load() {
		c.after(int(c.current.Load()), true)
	} else {
		c.advance(c.index())
	}
}

// index and advance are first and after for a call that does not fail over.
func (c *Client) index() int { return c.first(false) }

func (c *Client) advance(failed int) int { return c.after(failed, false) }
