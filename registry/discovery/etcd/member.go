package etcd

import (
	"cmp"
	"context"
	"net"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"supercluster/internal/base/fault"
	"supercluster/registry/discovery/httpsource"
)

const (
	maxResponse    = 64 << 20
	requestTimeout = 15 * time.Second
)

// member is a connection to one member of the cluster. It uses etcd's gRPC stubs, because etcd's client resumes a
// watch silently, even on a cluster that was restored, and buffers its events without a limit.
type member struct {
	*provider
	scheme, host string
	conn         *grpc.ClientConn
	token        atomic.Pointer[string]
	// responded is set after the first successful call.
	responded atomic.Bool
}

func (p *provider) connect(ctx context.Context, endpoint *url.URL) (*member, error) {
	transport := insecure.NewCredentials()
	if endpoint.Scheme == "https" {
		config, err := p.env.TLS(ctx, p.spec.GetTls())
		if err != nil {
			return nil, err
		}
		transport = credentials.NewTLS(config)
	}
	host := net.JoinHostPort(endpoint.Hostname(), cmp.Or(endpoint.Port(), "2379"))
	conn, err := grpc.NewClient("passthrough:///"+host, grpc.WithTransportCredentials(transport), grpc.WithNoProxy(),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return p.env.Dial(ctx, "tcp", host) }),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxResponse)))
	if err != nil {
		return nil, fault.New(fault.Invalid, "cannot connect to etcd at %s: %v", host, err)
	}
	return &member{provider: p, scheme: endpoint.Scheme, host: host, conn: conn}, nil
}

// outgoing adds the token, and makes a member that has lost its leader fail instead of serving old data.
func (m *member) outgoing(ctx context.Context) context.Context {
	ctx = metadata.AppendToOutgoingContext(ctx, rpctypes.MetadataRequireLeaderKey, rpctypes.MetadataHasLeader)
	if token := m.token.Load(); token != nil && *token != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, *token)
	}
	return ctx
}

// read makes a linearizable read, and authenticates first if it has no token or an expired one.
func (m *member) read(ctx context.Context, request *etcdserverpb.RangeRequest) (*etcdserverpb.RangeResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	hasUser := m.spec.GetUsername() != ""
	if !hasUser || m.token.Load() != nil {
		res, err := etcdserverpb.NewKVClient(m.conn).Range(m.outgoing(ctx), request)
		if !hasUser || !needsToken(err) {
			return res, m.explain(err)
		}
	}
	if err := m.authenticate(ctx); err != nil {
		return nil, err
	}
	res, err := etcdserverpb.NewKVClient(m.conn).Range(m.outgoing(ctx), request)
	return res, m.explain(err)
}

func (m *member) authenticate(ctx context.Context) error {
	secret, err := m.env.Secret(ctx, m.spec.GetPasswordSecret())
	if err != nil {
		return err
	}
	request := &etcdserverpb.AuthenticateRequest{Name: m.spec.GetUsername(), Password: string(secret)}
	res, err := etcdserverpb.NewAuthClient(m.conn).Authenticate(ctx, request)
	if err != nil && !is(err, rpctypes.ErrAuthNotEnabled) {
		return m.explain(err)
	}
	m.token.Store(new(res.GetToken()))
	return nil
}

// is compares by text, because the status code of an error differs between versions of etcd.
func is(err, etcdError error) bool { return status.Convert(err).Message() == etcdError.Error() }

func needsToken(err error) bool {
	return is(err, rpctypes.ErrInvalidAuthToken) || is(err, rpctypes.ErrAuthOldRevision) || is(err, rpctypes.ErrUserEmpty)
}

// explain converts an error of gRPC. It returns nil for nil.
func (m *member) explain(err error) error {
	s := status.Convert(err)
	switch text := s.Message(); {
	case err == nil:
		m.responded.Store(true)
		return nil
	case is(err, rpctypes.ErrCompacted), is(err, rpctypes.ErrFutureRev):
		return m.outdated()
	case is(err, rpctypes.ErrAuthFailed), needsToken(err), s.Code() == codes.Unauthenticated:
		return fault.New(fault.Unauthenticated, "etcd at %s did not accept the credentials: %.200s", m.host, text).
			WithHint("check username and password_secret, or tls.client_secret")
	case is(err, rpctypes.ErrPermissionDenied), s.Code() == codes.PermissionDenied:
		return fault.New(fault.Denied, "etcd at %s denied the request: %.200s", m.host, text).WithHint("let the user read the prefix %s", m.prefix)
	case s.Code() == codes.ResourceExhausted && strings.Contains(text, "larger than max"):
		return fault.New(fault.TooLarge, "a response of etcd at %s is larger than %s", m.host, fault.Size(maxResponse))
	case s.Code() == codes.DeadlineExceeded:
		return fault.New(fault.Unavailable, "etcd at %s did not respond in time", m.host)
	default:
		e := fault.New(fault.Unavailable, "cannot read from etcd at %s: %.300s", m.host, text)
		if !m.responded.Load() {
			e.Hint = httpsource.HandshakeHint(m.scheme, text)
		}
		return e
	}
}

// outdated returns the error after which the keys must be listed again.
func (m *member) outdated() error {
	return fault.New(fault.Compacted, "etcd at %s no longer has the revision that was being read", m.host)
}
