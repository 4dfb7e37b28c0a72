package access

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"supercluster/region/record"
)

// Role is what a principal is trusted with.
type Role uint8

// The roles. The zero role may do nothing.
const (
	RoleAnonymous     Role = iota // nobody we know: health only, which asks for no decision
	RoleProxy                     // asks where services are and receives configuration over xDS
	RoleAuthenticator             // `supercluster auth`: follows consumers and registers itself
	RoleReader                    // reads everything
	RoleOperator                  // reads and writes everything
	RoleDev                       // everybody, in `dev` alone
)

var roleNames = [...]string{"anonymous", "proxy", "authenticator", "reader", "operator", "dev"}

// String names the role as the configuration does.
func (r Role) String() string {
	if int(r) < len(roleNames) {
		return roleNames[r]
	}
	return fmt.Sprintf("role-%d", uint8(r))
}

// RoleNamed finds a role by its name; a name that this version does not know is of no role.
func RoleNamed(name string) (Role, bool) {
	for r, n := range roleNames {
		if n == name {
			return Role(r), true
		}
	}
	return RoleAnonymous, false
}

// Principal is who calls.
type Principal struct {
	Name string
	Role Role
	// Tenant and Namespace bound what the principal may do anything about; empty: all.
	Tenant, Namespace string
}

// within reports whether a request is about what the principal is bound to. One that names no tenant is decided again when it is known.
func (p *Principal) within(r *Request) bool {
	return (p.Tenant == "" || r.Tenant == "" || r.Tenant == p.Tenant) && (p.Namespace == "" || r.Namespace == "" || r.Namespace == p.Namespace)
}

// scope names what the principal is bound to.
func (p *Principal) scope() string {
	if p.Namespace == "" {
		return "tenant " + p.Tenant
	}
	return "tenant " + p.Tenant + ", namespace " + p.Namespace
}

// Verb is what a call does.
type Verb string

// The verbs.
const (
	VerbGet       Verb = "get"
	VerbList      Verb = "list"
	VerbWatch     Verb = "watch"
	VerbCreate    Verb = "create"
	VerbPut       Verb = "put"
	VerbDelete    Verb = "delete"
	VerbHeartbeat Verb = "heartbeat"
	VerbAdmin     Verb = "admin"
	VerbDiscover  Verb = "discover" // lookups, xDS and what a bootstrap names
)

// Thing is what requests are about: a kind of records, or a Part.
type Thing interface{ Name() string }

// The kinds of records that callers name. Any other is named by its constant in package record.
const (
	KindTenant    = record.KindTenant
	KindNamespace = record.KindNamespace
	KindService   = record.KindService
	KindInstance  = record.KindInstance
	KindRoute     = record.KindRoute
	KindConfig    = record.KindConfig
	KindConsumer  = record.KindConsumer
	KindRegion    = record.KindRegion    // the other regions: inviting, accepting and removing them; this one's name and fence
	KindPlacement = record.KindPlacement // which region is the home of which records
)

// Part is a thing that is no kind of records.
type Part string

// Name is the part in words.
func (p Part) Name() string { return string(p) }

// The parts.
const (
	KindEvents     Part = "events"     // the watch over all kinds
	KindCluster    Part = "cluster"    // status, members, compaction
	KindProxy      Part = "proxy"      // the list of connected xDS clients
	KindXDS        Part = "xds"        // being such a client
	KindBootstrap  Part = "bootstrap"  // what such a client's bootstrap names
	KindFederation Part = "federation" // what is exchanged with other regions: channels, imports, links
)

// Verbs lists every verb.
func Verbs() []Verb {
	return []Verb{
		VerbGet, VerbList, VerbWatch, VerbCreate, VerbPut, VerbDelete, VerbHeartbeat, VerbAdmin, VerbDiscover,
	}
}

var parts = [...]Part{KindEvents, KindCluster, KindProxy, KindXDS, KindBootstrap, KindFederation}

// Things lists every thing that this version knows.
func Things() []Thing {
	var all []Thing
	for _, p := range parts {
		all = append(all, p)
	}
	for _, k := range record.Kinds() {
		all = append(all, k)
	}
	return all
}

// Request is what a principal wants to do. Tenant, Namespace and Name may be empty where a call names none.
type Request struct {
	Verb      Verb
	Kind      Thing
	Tenant    string
	Namespace string
	Name      string
}

// about names what the request is about.
func (r *Request) about() string {
	if r.Kind == nil {
		return "nothing"
	}
	return r.Kind.Name()
}

// Decision is the answer.
type Decision struct {
	Allow bool
	// Reason is the role that allows it, or why nobody or this role may; it names nothing that the caller does not know.
	Reason string
}

// known reports whether this version knows the verb and the kind of a request.
func known(r Request) bool {
	switch r.Verb {
	case VerbGet, VerbList, VerbWatch, VerbCreate, VerbPut, VerbDelete, VerbHeartbeat, VerbAdmin, VerbDiscover:
	default:
		return false
	}
	switch k := r.Kind.(type) {
	case record.Kind:
		return k.Row().Known()
	case Part:
		return slices.Contains(parts[:], k)
	default:
		return false
	}
}

// AuthService is the one service whose instances an authenticator may write.
const AuthService = "supercluster-auth"

// allows says what a role may do of what is known. Until the identity work, roles are for all tenants.
func allows(role Role, r Request) bool {
	switch role {
	case RoleOperator, RoleDev:
		return true
	case RoleReader:
		switch r.Verb {
		case VerbGet, VerbList, VerbWatch:
			return true
		case VerbDiscover:
			return r.Kind == KindService || r.Kind == KindBootstrap
		}
	case RoleAuthenticator:
		if r.Kind == KindInstance && (r.Verb == VerbPut || r.Verb == VerbDelete) {
			return r.Name == "" || strings.HasPrefix(r.Name, AuthService+"/") // a request without a name is decided again when it is known
		}
		return r.Verb == VerbDiscover && r.Kind == KindConsumer
	case RoleProxy:
		return r.Verb == VerbDiscover && (r.Kind == KindXDS || r.Kind == KindBootstrap || r.Kind == KindService)
	}
	return false
}

// Decide says whether a principal may do something. Every call passes here twice, so permission costs no allocation.
func Decide(p Principal, r Request) Decision {
	switch {
	case !known(r):
		return Decision{Reason: "nobody may " + string(r.Verb) + " " + r.about() + ": unknown verb or kind"}
	case !p.within(&r):
		return Decision{Reason: "its permissions are limited to " + p.scope()}
	case allows(p.Role, r):
		return Decision{Allow: true, Reason: p.Role.String()}
	default:
		return Decision{Reason: "role " + p.Role.String() + " may not " + string(r.Verb) + " " + r.about()}
	}
}

type contextKey struct{}

// WithPrincipal puts a principal into a context.
func WithPrincipal(ctx context.Context, p Principal) context.Context {
	return context.WithValue(ctx, contextKey{}, p)
}

// PrincipalFrom finds the principal of a context; a context without one is anonymous.
func PrincipalFrom(ctx context.Context) Principal {
	p, _ := ctx.Value(contextKey{}).(Principal)
	return p
}
