package etcdauth

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"crypto/x509"
	"runtime"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/metadata"

	"supercluster/api/authn"
	"supercluster/api/core"
	"supercluster/api/internal/logins"
	"supercluster/internal/base/election"
	"supercluster/internal/base/fault"
	"supercluster/internal/security/fairqueue"
	"supercluster/internal/security/sourcelimit"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
)

// Config holds the dependencies of an Authenticator. All are required.
type Config struct {
	Core *core.Core
	// Native authenticates a caller of the native API.
	Native func(context.Context) (access.Principal, error)
	// Header returns the header of a response at the current revision.
	Header func() *etcdserverpb.ResponseHeader
	// HeaderFor, if set, replaces Header. It describes the store of a call's namespace.
	HeaderFor func(context.Context) *etcdserverpb.ResponseHeader
	Failures  *authn.Failures
	// CheckUser, if set, can reject a user for a time. It gets the name of the user's setting in the region's own store.
	CheckUser func(setting string) error
	// ElectionTimeout extends the wait for a user that another node has created. Zero means the default.
	ElectionTimeout time.Duration
}

// Authenticator authenticates the callers of the etcd API.
type Authenticator struct {
	cfg      Config
	accounts accounts
	// hashing bounds the processors that bcrypt uses.
	hashing *fairqueue.Places
	// passwordKey is the key of account.password.
	passwordKey []byte
	// logins limits failed logins, and rereads the waits for the leader that unknown tokens cause.
	logins, rereads *sourcelimit.Limiter[limitKey]
}

// maxWaiting is the number of a tenant's passwords that can wait for a processor.
const maxWaiting = 256

// New returns an Authenticator. It starts nothing.
func New(cfg Config) *Authenticator {
	return &Authenticator{
		cfg: cfg, hashing: fairqueue.New(max(1, runtime.GOMAXPROCS(0)/4), maxWaiting), passwordKey: []byte(rand.Text()),
		logins: newLimiter(FailuresPerSecond, FailureBurst), rereads: newLimiter(authn.FailuresPerSecond, authn.FailureBurst),
	}
}

// Caller is an authenticated caller and the namespace that its credential selects.
type Caller struct {
	Principal access.Principal
	Namespace registry.NamespaceKey
}

// Authenticate identifies the caller of a call. A token has one of these forms:
//
//	TOKEN                   an API token or a JWT
//	TENANT/NAMESPACE/TOKEN  the same, in a namespace
//	TENANT/NAMESPACE/sce_…  the token of an etcd user
//	TENANT/NAMESPACE/       the credential of the connection, in a namespace
func (a *Authenticator) Authenticate(ctx context.Context) (Caller, error) {
	token, sent := tokenOf(ctx)
	if !sent {
		return a.byConnection(ctx, unselected)
	}
	switch in, secret, ok := split(token); {
	case ok && isNative(secret):
		return a.byNativeToken(ctx, in, secret)
	case in == unselected:
		return a.reject(ctx, authn.ReasonMalformed, errInvalidToken)
	case secret == "":
		return a.byConnection(withBearer(ctx, ""), in)
	case authn.InPlainText(ctx):
		return a.reject(ctx, authn.ReasonPlaintext, errInvalidToken)
	default:
		return a.byUserToken(ctx, in, secret)
	}
}

func (a *Authenticator) reject(ctx context.Context, reason authn.Reason, err error) (Caller, error) {
	a.cfg.Failures.Count(ctx, reason)
	return Caller{}, err
}

// tokenOf returns the token of a call, and whether there is one. Several tokens count as a malformed one.
func tokenOf(ctx context.Context) (token string, sent bool) {
	values := metadata.ValueFromIncomingContext(ctx, rpctypes.TokenFieldNameGRPC)
	if len(values) == 0 {
		values = metadata.ValueFromIncomingContext(ctx, authn.Authorization)
	}
	if len(values) != 1 || values[0] == "" {
		return "", len(values) > 1
	}
	if scheme, rest, _ := strings.Cut(values[0], " "); strings.EqualFold(scheme, "Bearer") {
		return strings.TrimSpace(rest), true
	}
	return values[0], true
}

// Presented returns what a call presents as an API token, for the audit log. It may be any text.
func Presented(ctx context.Context, request any) string {
	if login, ok := request.(*etcdserverpb.AuthenticateRequest); ok {
		return asToken(login.GetPassword())
	}
	token, _ := tokenOf(ctx)
	_, secret, _ := split(token)
	return secret
}

// isNative reports whether a text is meant to be a token of the native API.
func isNative(text string) bool {
	return strings.HasPrefix(text, rbac.TokenPrefix) || strings.HasPrefix(text, "eyJ") && strings.Count(text, ".") == 2
}

// withBearer replaces the metadata of a call by a token as the native API expects it, or by nothing.
func withBearer(ctx context.Context, token string) context.Context {
	if token == "" {
		return metadata.NewIncomingContext(ctx, nil)
	}
	return metadata.NewIncomingContext(ctx, metadata.MD{authn.Authorization: {"Bearer " + token}})
}

// byNativeToken authenticates an API token or a JWT. It replaces the certificate, as in the native API.
func (a *Authenticator) byNativeToken(ctx context.Context, in registry.NamespaceKey, token string) (Caller, error) {
	p, err := a.cfg.Native(withBearer(ctx, token))
	if err != nil {
		return Caller{}, err
	}
	if in != unselected {
		return Caller{p, in}, mayEnter(&p, in)
	}
	in, err = granted(&p, false)
	return Caller{p, cmp.Or(in, home(&p))}, err
}

// byConnection authenticates a call without a token.
func (a *Authenticator) byConnection(ctx context.Context, in registry.NamespaceKey) (Caller, error) {
	p, err := a.cfg.Native(ctx)
	leaf := authn.ClientCertificate(ctx)
	switch {
	case leaf == nil && fault.Is(err, fault.Unauthenticated):
		return Caller{}, errNoCredential
	case err != nil:
		return Caller{}, err
	case leaf != nil && p.Role != access.RoleDev:
		return a.byCertificate(ctx, in, leaf, &p)
	case !p.Authenticated():
		return a.reject(ctx, authn.ReasonMissing, errNoCredential)
	case leaf != nil && in == unselected:
		if in, err = named(leaf); err != nil {
			return Caller{}, err
		}
	}
	// The server trusts the caller without a credential, except where etcd authentication is enabled.
	r, err := a.realm(ctx, cmp.Or(in, defaultNamespace))
	if err == nil && r.enabled() {
		return a.reject(ctx, authn.ReasonMissing, errNoCredential)
	}
	return Caller{p, r.Name}, err
}

// byCertificate selects the namespace of a certificate. p is its principal in the native API. Where that has no
// permissions, the common name can identify an etcd user that has no password.
func (a *Authenticator) byCertificate(ctx context.Context, in registry.NamespaceKey, leaf *x509.Certificate, p *access.Principal) (_ Caller, err error) {
	own, err := named(leaf)
	if err != nil && in == unselected {
		return Caller{}, err
	}
	in = cmp.Or(in, own)
	user, userIn := a.commonNameUser(leaf, cmp.Or(own, defaultNamespace))
	if in == unselected {
		if in, err = claimed(p, user); err != nil {
			return Caller{}, err
		}
		if in == unselected && p.Authenticated() {
			return Caller{*p, home(p)}, nil
		}
	}
	in = cmp.Or(in, defaultNamespace)
	if err = mayEnter(p, in); err != nil && userIn == in {
		return a.admit(user, in)
	}
	return Caller{*p, in}, err
}

// admit returns the caller for a user that has proved its identity, unless the user is suspended.
func (a *Authenticator) admit(user *account, in registry.NamespaceKey) (Caller, error) {
	if a.cfg.CheckUser != nil && user.setting != "" {
		if err := a.cfg.CheckUser(user.setting); err != nil {
			return Caller{}, suspended(err)
		}
	}
	return Caller{user.principal, in}, nil
}

// commonNameUser returns the user that the common name of a certificate identifies, if any, and its namespace.
func (a *Authenticator) commonNameUser(leaf *x509.Certificate, fallback registry.NamespaceKey) (*account, registry.NamespaceKey) {
	in, name, ok := split(leaf.Subject.CommonName)
	if !ok {
		return nil, unselected
	}
	r, _ := a.current(cmp.Or(in, fallback)) // without its store, it has no users
	if found := a.accounts.get(&r, name); found != nil && found.NoPassword {
		return found, r.Name
	}
	return nil, unselected
}

// rereadTimeout bounds the wait for a user that another node may just have created.
const rereadTimeout = time.Second

// byUserToken authenticates the token of an etcd user. While authentication is disabled, the token only
// selects the namespace, so that clients keep working if their connection has the permissions.
func (a *Authenticator) byUserToken(ctx context.Context, in registry.NamespaceKey, token string) (Caller, error) {
	for reread := false; ; reread = true {
		r, err := a.await(ctx, in)
		if err != nil {
			return Caller{}, err
		}
		if found := a.accounts.get(&r, tokenUser(token)); found != nil && subtle.ConstantTimeCompare([]byte(found.token), []byte(token)) == 1 {
			authn.Confirm(ctx)
			return a.admit(found, in)
		}
		if r.Exists() && !r.enabled() && r.changes > 0 {
			if caller, err := a.byConnection(withBearer(ctx, ""), in); err == nil {
				return caller, nil
			}
		}
		if reread || !a.rereads.Allow(limitKey{source: authn.Source(ctx)}) {
			return a.reject(ctx, authn.ReasonUnknown, errInvalidToken)
		}
		waitCtx, cancel := context.WithTimeout(ctx, election.Timeout(a.cfg.ElectionTimeout).Extend(rereadTimeout, 0.5))
		_, _ = a.latest(waitCtx, in) // a node without a leader uses what it has
		cancel()
	}
}

// realm returns the users and roles of a namespace. If this node does not know the namespace, it catches up
// first, because authentication may be enabled there.
func (a *Authenticator) realm(ctx context.Context, in registry.NamespaceKey) (realm, error) {
	if r, err := a.await(ctx, in); err != nil || r.Exists() {
		return r, err
	}
	return a.latest(ctx, in)
}

// latest returns the users and roles of a namespace with every acknowledged change.
func (a *Authenticator) latest(ctx context.Context, in registry.NamespaceKey) (realm, error) {
	store, err := a.cfg.Core.AwaitStore(ctx, in)
	if err == nil {
		err = store.Reads.CatchUp(ctx)
	}
	if err != nil {
		return realm{}, err
	}
	return a.await(ctx, in)
}

// current returns the users and roles of a namespace as this node has them, from the region or the group.
func (a *Authenticator) current(in registry.NamespaceKey) (realm, error) {
	store, err := a.cfg.Core.StoreOf(in)
	if err != nil {
		return realm{Realm: logins.Realm{Name: in}}, err
	}
	r := realmIn(store, store.Reads.Current(), in)
	if r.enabled() {
		err = r.checkKey()
	}
	return r, err
}

// await is current, but waits while the namespace is moving to another store.
func (a *Authenticator) await(ctx context.Context, in registry.NamespaceKey) (r realm, err error) {
	err = core.WhileMoving(ctx, func() error {
		r, err = a.current(in)
		return err
	})
	return r, err
}
