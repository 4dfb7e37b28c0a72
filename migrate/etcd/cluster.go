package etcd

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/retry"
	"supercluster/secrets/tlsfiles"
)

const (
	// maxResponse limits a response of etcd.
	maxResponse = 64 << 20
	// pingEvery is how often an idle connection is checked. etcd allows one ping in 5 seconds.
	pingEvery = 10 * time.Second
)

// Settings describe the connection to a cluster.
type Settings struct {
	// Endpoints are URLs or host:port. The latter use TLS if any file is set.
	Endpoints      []string
	TLS            tlsfiles.Files
	User, Password string
	// Timeout limits each request. A request that fails quickly is repeated for that long.
	Timeout time.Duration
}

// Cluster is a running etcd cluster. It uses etcd's gRPC stubs directly, because etcd's client buffers
// watch events without a limit and reports every connection error as a timeout.
type Cluster struct {
	settings Settings
	conns    []*grpc.ClientConn
	names    []string
	warnings []string
	// current is the index of the endpoint in use.
	current atomic.Int32
	token   atomic.Pointer[string]
	// id is the cluster ID of the first response.
	id atomic.Uint64
}

// NewCluster returns a Cluster. It does not connect.
func NewCluster(s Settings) (*Cluster, error) {
	if len(s.Endpoints) == 0 {
		return nil, fault.New(fault.Invalid, "no endpoint of etcd is specified")
	}
	config, err := tlsfiles.ClientConfig(s.TLS, time.Now())
	if err != nil {
		return nil, fmt.Errorf("the TLS files for etcd: %w", err)
	}
	config.MinVersion = tls.VersionTLS12 // etcd 3.4 has nothing newer
	c := &Cluster{settings: s}
	for i, endpoint := range s.Endpoints {
		if err := c.add(strings.TrimSpace(endpoint), config); err != nil {
			c.Close()
			return nil, fault.New(fault.Invalid, "endpoint %d of etcd %v", i+1, err) // its text may contain a password
		}
	}
	return c, nil
}

func (c *Cluster) add(endpoint string, config *tls.Config) error {
	switch {
	case strings.Contains(endpoint, "://"):
	case c.settings.TLS.Empty():
		endpoint = "http://" + endpoint
	default:
		endpoint = "https://" + endpoint
	}
	u, err := url.Parse(endpoint)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Port() == "" || u.User != nil || strings.Trim(u.Path, "/") != "" || u.RawQuery != "" {
		return errors.New("must be host:port or a URL such as https://etcd.example.com:2379")
	}
	transport := credentials.NewTLS(config)
	if u.Scheme == "http" {
		if transport = insecure.NewCredentials(); !c.settings.TLS.Empty() {
			return errors.New("starts with http://, but TLS files are specified")
		}
		if c.settings.User != "" && u.Hostname() != "localhost" && !net.ParseIP(u.Hostname()).IsLoopback() {
			c.warnings = append(c.warnings, "the password is sent unencrypted to "+u.Host)
		}
	}
	conn, err := grpc.NewClient("passthrough:///"+u.Host, grpc.WithTransportCredentials(transport),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxResponse)),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: pingEvery, Timeout: pingEvery}),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff: backoff.Config{BaseDelay: retry.FirstPause, Multiplier: 2, MaxDelay: retry.MaxPause}, MinConnectTimeout: c.settings.Timeout,
		}))
	if err == nil {
		c.conns, c.names = append(c.conns, conn), append(c.names, u.Scheme+"://"+u.Host)
	}
	return err
}

// Close closes the connections.
func (c *Cluster) Close() {
	for _, conn := range c.conns {
		_ = conn.Close()
	}
}

// outgoing adds the token, and makes a member that has lost its leader fail instead of waiting.
func (c *Cluster) outgoing(ctx context.Context) context.Context {
	ctx = metadata.AppendToOutgoingContext(ctx, rpctypes.MetadataRequireLeaderKey, rpctypes.MetadataHasLeader)
	if token := c.token.Load(); token != nil && *token != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, *token)
	}
	return ctx
}

type response interface {
	GetHeader() *etcdserverpb.ResponseHeader
}

// call sends a request to one endpoint after another until it is answered, and renews an expired token.
func (c *Cluster) call(ctx context.Context, method string, request any, reply response) error {
	start, backoff, renewals := time.Now(), retry.Backoff{}, 0
	for failures := 0; ; {
		at := c.current.Load()
		err := c.attempt(ctx, c.conns[at], method, request, reply)
		switch {
		case err == nil:
			return c.checkID(at, reply.GetHeader().GetClusterId())
		case ctx.Err() != nil:
			return ctx.Err()
		case c.settings.User != "" && needsToken(err) && renewals < 3:
			c.token.Store(nil)
			renewals++
			continue
		}
		if err = c.convert(at, err); !fault.Is(err, fault.Unavailable) {
			return err
		}
		c.leave(at)
		if failures++; failures%len(c.conns) != 0 {
			continue
		}
		if time.Since(start) >= c.settings.Timeout || !retry.Sleep(ctx, retry.Jitter(backoff.Next())) {
			return err
		}
	}
}

// leave moves on from an endpoint that has failed.
func (c *Cluster) leave(at int32) { c.current.CompareAndSwap(at, (at+1)%int32(len(c.conns))) }

func (c *Cluster) attempt(ctx context.Context, conn *grpc.ClientConn, method string, request, reply any) error {
	ctx, cancel := context.WithTimeout(ctx, c.settings.Timeout)
	defer cancel()
	if c.settings.User != "" && c.token.Load() == nil {
		r, err := etcdserverpb.NewAuthClient(conn).Authenticate(ctx, &etcdserverpb.AuthenticateRequest{Name: c.settings.User, Password: c.settings.Password})
		if err != nil && !is(err, rpctypes.ErrAuthNotEnabled) {
			return err
		}
		c.token.Store(new(r.GetToken()))
	}
	return conn.Invoke(c.outgoing(ctx), method, request, reply)
}

// is compares by text, because the status code of an error differs between versions of etcd.
func is(err, etcdError error) bool { return status.Convert(err).Message() == etcdError.Error() }

func needsToken(err error) bool {
	return is(err, rpctypes.ErrInvalidAuthToken) || is(err, rpctypes.ErrAuthOldRevision) || is(err, rpctypes.ErrUserEmpty)
}

func (c *Cluster) checkID(at int32, id uint64) error {
	if c.id.CompareAndSwap(0, id); id != 0 && id != c.id.Load() {
		return fault.New(fault.Invalid, "%s belongs to etcd cluster %x, but the import reads cluster %x", c.names[at], id, c.id.Load()).
			WithHint("specify the endpoints of one cluster")
	}
	return nil
}

func (c *Cluster) convert(at int32, err error) error {
	name, s := c.names[at], status.Convert(err)
	switch text := s.Message(); {
	case is(err, rpctypes.ErrCompacted):
		return errCompacted()
	case is(err, rpctypes.ErrAuthFailed), needsToken(err), s.Code() == codes.Unauthenticated:
		return fault.New(fault.Unauthenticated, "etcd at %s did not accept the credentials: %.200s", name, text).
			WithHint("check --etcd-user and --etcd-password-file, or --etcd-cert and --etcd-key")
	case is(err, rpctypes.ErrPermissionDenied), s.Code() == codes.PermissionDenied:
		return fault.New(fault.Denied, "etcd at %s denied the request: %.200s", name, text).
			WithHint("use an etcd user that can read all keys, or select its keys with --prefix")
	case s.Code() == codes.ResourceExhausted && strings.Contains(text, "larger than max"):
		return fault.New(fault.TooLarge, "a response of etcd is larger than %s", fault.Size(maxResponse))
	case s.Code() == codes.Unimplemented:
		return fault.New(fault.Unsupported, "%s does not serve the etcd v3 API: %.200s", name, text).WithHint("specify the client port of etcd 3.4 or later")
	case s.Code() == codes.InvalidArgument, s.Code() == codes.OutOfRange, s.Code() == codes.DataLoss, s.Code() == codes.NotFound:
		return fault.New(fault.Invalid, "etcd at %s returned an error: %.200s", name, text)
	default:
		return fault.New(fault.Unavailable, "cannot reach etcd at %s: %.300s", name, text).
			WithHint("check that it is running, and check --etcd-endpoints; for TLS, check https://, --etcd-cacert, --etcd-cert and --etcd-key")
	}
}

func errCompacted() error {
	return fault.New(fault.Compacted, "etcd has compacted the revision that was being read").
		WithHint("increase its compaction interval, or import a snapshot file")
}
