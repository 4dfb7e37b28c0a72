package discovery

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"net/netip"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/textfile"
	"supercluster/internal/security/dialguard"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/discoveryspec"
	"supercluster/registry/secretspec"
)

const (
	dialTimeout = 10 * time.Second
	// minRedacted is the length from which a secret is removed from errors. A shorter one would also
	// match ordinary words.
	minRedacted = 6
)

// access is a provider and its Environment, for one version of a resource and of its secrets.
type access struct {
	cfg         *Config
	ref         registry.Ref
	spec        *pb.Discovery
	tenantBound bool
	// revisions has the revision of each secret that the resource names.
	revisions []uint64
	provider  Provider // nil until use has created it

	mu      sync.Mutex
	secrets map[string]*pb.SecretValue
	used    []string // the values that the provider has received
	open    set[*conn]
}

func newAccess(cfg *Config, v *registry.View, spec *pb.Discovery, tenantBound bool) *access {
	a := &access{cfg: cfg, spec: spec, tenantBound: tenantBound, secrets: map[string]*pb.SecretValue{}}
	a.ref = registry.RefTo(record.KindDiscovery, spec.GetTenant(), spec.GetNamespace(), spec.GetName())
	a.revisions = secretRevisions(v, a.ref.NamespaceKey, spec)
	return a
}

func secretRevisions(v *registry.View, in registry.NamespaceKey, spec *pb.Discovery) (all []uint64) {
	for _, name := range discoveryspec.Secrets(spec) {
		all = append(all, v.WrittenAt(registry.Ref{NamespaceKey: in, Kind: record.KindSecret, Name: name}))
	}
	return all
}

// serves reports whether the provider has the given settings and the secrets of a view.
func (a *access) serves(v *registry.View, spec *pb.Discovery, tenantBound bool) bool {
	return a.tenantBound == tenantBound && (a.spec == spec || proto.Equal(a.spec, spec)) &&
		slices.Equal(a.revisions, secretRevisions(v, a.ref.NamespaceKey, spec))
}

// use calls fn with the provider. A panic becomes an error, so that a source cannot stop the leader.
// Only one goroutine may call it.
func (a *access) use(fn func(Provider) error) (err error) {
	log := a.cfg.Log.With("tenant", a.ref.Tenant, "namespace", a.ref.Namespace, "discovery", a.ref.Name)
	defer func() {
		if cause := recover(); cause != nil {
			log.Error("the provider panicked", "stack", string(debug.Stack()))
			err = fault.New(fault.Internal, "the provider failed: %v", cause)
		}
	}()
	if a.provider != nil {
		return fn(a.provider)
	}
	factory := a.cfg.Factories[discoveryspec.Type(a.spec)]
	switch {
	case factory == nil:
		return fault.New(fault.Unsupported, "node %q does not support this type of source", a.cfg.Node)
	case a.spec.GetKubernetes().GetInCluster() && (!a.cfg.InCluster || a.tenantBound):
		return fault.New(fault.Denied, "node %q does not allow kubernetes.in_cluster for this resource", a.cfg.Node).
			WithHint("set discovery.in-cluster on every server, and write the resource with a region-wide credential")
	}
	p, err := factory(proto.CloneOf(a.spec), Environment{
		Dial: a.dial, Secret: a.secret, TLS: a.tls, Imported: a.imported, Log: log,
		Selects: func(service string) bool { return discoveryspec.Selects(a.spec, service) },
		Owner:   strings.Join([]string{cmp.Or(a.cfg.OwnerName, a.cfg.Views.View().Region()), a.ref.Tenant, a.ref.Namespace, a.ref.Name}, "/"),
	})
	if err != nil {
		return err
	}
	a.provider = p
	return fn(p)
}

func (a *access) imported(service string) string {
	for _, in := range localInstances(a.cfg.Views.View(), a.ref.Service(serviceName(a.spec, service))) {
		if origin := in.Instance.GetOrigin(); origin.GetDiscovery() == a.ref.Name {
			return origin.GetObject()
		}
	}
	return ""
}

func (a *access) dial(ctx context.Context, network, address string) (net.Conn, error) {
	dialer := net.Dialer{Timeout: dialTimeout, Control: func(_, to string, _ syscall.RawConn) error { return a.permit(to) }}
	opened, err := dialer.DialContext(ctx, network, address)
	if _, datagrams := opened.(net.PacketConn); err != nil || datagrams { // callers recognize UDP by its type
		return opened, err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	c := &conn{opened, a}
	a.open.add(c)
	return c, nil
}

// permit applies the address filter of health checks to the address that a socket is about to connect
// to, which is after name resolution.
func (a *access) permit(address string) error {
	guard := dialguard.Guard{
		Who: "discovery providers", AllowLinkLocal: a.cfg.AllowLinkLocal, DenyLoopback: a.tenantBound,
		ServerHint: "use the address of the source; if both run on one machine, give the server another port with --http",
	}
	_, err := guard.Permit(address, func(to netip.AddrPort) bool { return a.spec.GetDns() == nil && a.cfg.IsServer(to) })
	return err
}

// conn is a connection that close can end, also while it is idle in a provider's pool.
type conn struct {
	net.Conn
	access *access
}

func (c *conn) Close() error {
	c.access.mu.Lock()
	c.access.open.remove(c)
	c.access.mu.Unlock()
	return c.Conn.Close()
}

// close ends the connections that the provider has left open. a may be nil.
func (a *access) close() {
	if a == nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for c := range a.open.take() {
		_ = c.Conn.Close() // nothing is left to send
	}
}

// secret returns the field of NAME#FIELD, or the only field of NAME.
func (a *access) secret(ctx context.Context, reference string) ([]byte, error) {
	fields, err := a.fields(ctx, reference)
	if err != nil {
		return nil, err
	}
	if len(fields) != 1 {
		return nil, fault.New(fault.Invalid, "secret %q has %d fields", reference, len(fields)).WithHint("select one as %s#FIELD", reference)
	}
	return fields[0], nil
}

// fields returns the field of NAME#FIELD, or all fields of NAME, without what an editor adds to a file.
func (a *access) fields(ctx context.Context, reference string) (all [][]byte, err error) {
	name, field := secretspec.SplitReference(reference)
	if !slices.Contains(discoveryspec.Secrets(a.spec), name) {
		return nil, fault.New(fault.Denied, "the discovery resource does not name the secret %q", name)
	}
	a.mu.Lock()
	value := a.secrets[name]
	a.mu.Unlock()
	if value == nil {
		ref := registry.Ref{NamespaceKey: a.ref.NamespaceKey, Kind: record.KindSecret, Name: name}
		if value, err = a.cfg.Secret(ctx, actorOf(a.ref), ref); err != nil {
			return nil, err
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.secrets[name] = value
	names := []string{field}
	if field == "" {
		names = secretspec.FieldNames(value)
	}
	for _, field := range names {
		data, ok := secretspec.Field(value, field)
		if !ok {
			return nil, fault.New(fault.NotFound, "secret %q has no field %q", name, field)
		}
		data = bytes.TrimRight(textfile.Decode(data), "\r\n")
		if len(data) >= minRedacted && !slices.Contains(a.used, string(data)) {
			a.used = append(a.used, string(data))
		}
		all = append(all, bytes.Clone(data))
	}
	return all, nil
}

func (a *access) tls(ctx context.Context, settings *pb.DiscoveryTLS) (*tls.Config, error) {
	config := dialguard.TLSConfig(settings.GetCa())
	config.ServerName = settings.GetServerName()
	if settings.GetClientSecret() == "" {
		return config, nil
	}
	fields, err := a.fields(ctx, settings.GetClientSecret())
	if err != nil {
		return nil, err
	}
	both := bytes.Join(fields, []byte("\n"))
	pair, err := tls.X509KeyPair(both, both)
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "secret %q does not hold a certificate and its key in PEM format", settings.GetClientSecret())
	}
	config.Certificates = []tls.Certificate{pair}
	return config, nil
}

// redact returns a provider's text without the secrets that a source may have echoed.
func (a *access) redact(text string) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, secret := range a.used {
		text = strings.ReplaceAll(text, secret, "[redacted]")
	}
	return clip(text)
}
