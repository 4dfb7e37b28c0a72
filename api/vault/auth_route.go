package vault

import (
	"context"
	"log/slog"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"supercluster/api/core"
	"supercluster/api/internal/logins"
	"supercluster/api/rpc"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/access"
)

// The methods that require no capability. methodUseToken precedes a request whose token has restrictions.
var (
	methodLogin     = &Method{Row: rpc.Row("Login", access.VerbCreate, record.KindToken, core.ClassFree, maxLoginBody, slog.LevelDebug).WithoutAuth()}
	methodReadSelf  = selfMethod("ReadSelf", core.ClassRead)
	methodWriteSelf = selfMethod("WriteSelf", core.ClassWrite)
	methodUseToken  = selfMethod("UseToken", core.ClassRead)
)

func selfMethod(name string, class core.Class) *Method {
	return &Method{Row: rpc.Row(name, access.VerbGet, access.KindSelf, class, smallBody, slog.LevelDebug)}
}

// anyToken is the permission that every authenticated caller has.
var anyToken = access.Request{Verb: access.VerbGet, Kind: access.KindSelf}

// authEndpoint serves logins, tokens and policies. It is public because only the login methods of a namespace
// tell whether a path is a login. serveAuth authenticates every other request.
var authEndpoint = &endpoint{
	read: (*Handler).serveAuth, write: (*Handler).serveAuth, remove: (*Handler).serveAuth, list: (*Handler).serveAuth, public: true,
}

// isAuthPath reports whether authEndpoint serves a path below /v1/.
func isAuthPath(path string) bool {
	return slices.ContainsFunc([]string{"auth", "sys/auth", "sys/mounts/auth", "sys/policy", "sys/policies"}, func(root string) bool {
		rest, ok := strings.CutPrefix(path, root)
		return ok && (rest == "" || rest[0] == '/')
	}) || strings.HasPrefix(path, "sys/capabilities")
}

// MayBeLogin reports whether the body of a request without a token may have to be read.
func MayBeLogin(r *http.Request) bool {
	return (r.Method == http.MethodPost || r.Method == http.MethodPut) && strings.Contains(r.URL.Path, "/auth/") &&
		strings.HasSuffix(strings.TrimRight(r.URL.Path, "/"), "/login")
}

// authCall is a request to authEndpoint.
type authCall struct {
	*request
	h *Handler
	// at is the path without a trailing slash.
	at     string
	realm  *logins.Realm
	author *core.Caller
}

// action is one path of authEndpoint.
type action struct {
	// by has the operations by capability.
	by map[string]func() (response, error)
	// named is the policy or the role in the path. Its case does not matter.
	named string
	// object, if set, is the object whose absence makes a write require create instead of update.
	object string
	sudo   bool
	// self actions concern only the caller's token. They require a permission only of tokens with policies.
	self bool
	// native is set if the operations call the native API, which authorizes and records them.
	native bool
	// reads is set if a write changes nothing.
	reads bool
}

// selfPaths concern only the caller's token.
var selfPaths = []string{"auth/token/lookup-self", "auth/token/renew-self", "auth/token/revoke-self", "sys/capabilities-self"}

type operations = map[string]func() (response, error)

func (h *Handler) serveAuth(req *request) (response, error) {
	c := &authCall{request: req, h: h, at: strings.TrimSuffix(req.path, "/")}
	if MayBeLogin(req.http) {
		if resp, isLogin, err := c.tryLogin(); isLogin || err != nil {
			return resp, err
		}
	}
	if err := h.authenticate(req); err != nil {
		return response{}, err
	}
	warnUnknown(req, req.query, "list")
	// A node without a leader can still describe a token.
	if c.realm = h.Logins.Realm(logins.Vault, c.in()); !slices.Contains(selfPaths, c.at) {
		if err := c.refresh(); err != nil && !fault.Is(err, fault.NotFound) {
			return response{}, err
		}
	}
	a := c.route()
	if run := a.by[c.capability]; a.native && run != nil {
		return run()
	}
	var resp response
	wants := c.permissions(&a)
	err := h.Gate.Serve(req.http, c.row(&a), wants[0], func(ctx context.Context) (err error) {
		c.ctx, c.author = ctx, core.CallFrom(ctx).Caller
		for _, want := range wants[1:] {
			if err := c.author.Decide(want); err != nil {
				return err
			}
		}
		switch run := a.by[c.capability]; {
		case a.by == nil:
			err = c.unsupported()
		case run == nil:
			resp = unsupportedOperation
		case !a.self && !c.realm.Exists():
			err = c.refresh()
		default:
			resp, err = run()
		}
		return err
	})
	return resp, err
}

func (c *authCall) refresh() error {
	latest, err := c.h.Logins.Latest(c.ctx, logins.Vault, c.in())
	if latest != nil {
		c.realm = latest
	}
	return err
}

func (c *authCall) route() action {
	first, rest, _ := strings.Cut(strings.TrimPrefix(c.at, "sys/"), "/")
	switch inSys := strings.HasPrefix(c.at, "sys/"); {
	case !inSys && (rest == "token" || strings.HasPrefix(rest, "token/")):
		return c.tokenAction(strings.TrimPrefix(rest, "token/"))
	case !inSys:
		return c.methodAction(rest)
	case first == "auth":
		return c.mountAction(rest, true)
	case first == "mounts":
		return c.mountAction(strings.TrimPrefix(strings.TrimPrefix(rest, "auth"), "/"), false)
	case first == "policy":
		return c.policyAction(rest, "rules")
	case first == "policies" && (rest == "acl" || strings.HasPrefix(rest, "acl/")):
		return c.policyAction(strings.TrimPrefix(rest[len("acl"):], "/"), "policy")
	case rest == "":
		return c.capabilitiesAction(first)
	}
	return action{}
}

func (c *authCall) row(a *action) *Method {
	switch reads := a.reads || c.capability == capRead || c.capability == capList; {
	case a.self && reads:
		return methodReadSelf
	case a.self:
		return methodWriteSelf
	case reads:
		return methodRead
	}
	return methodWrite
}

// permissions returns those that an action requires: at least one.
func (c *authCall) permissions(a *action) (wants []access.Request) {
	if a.self && !c.hasPolicies() {
		return []access.Request{anyToken}
	}
	capabilities, paths := []string{c.capability}, []string{c.at}
	if _, exists := c.realm.Get(a.object); c.capability == capUpdate && a.object != "" && !exists {
		capabilities[0] = capCreate
	}
	if a.sudo {
		capabilities = append(capabilities, capSudo)
	}
	// A rule for the stored name must not be evaded with another spelling.
	if i := strings.LastIndex(c.at+"/", "/"+a.named+"/"); a.named != strings.ToLower(a.named) && i >= 0 {
		paths = append(paths, c.at[:i+1]+strings.ToLower(a.named)+c.at[i+1+len(a.named):])
	}
	for _, path := range paths {
		for _, capability := range capabilities {
			if c.capability == capList {
				path = strings.TrimSuffix(path, "/") + "/"
			}
			want := c.need(capability, path)
			if a.self { // wherever the header points
				want.Tenant, want.Namespace = c.caller.Tenant, c.caller.Namespace
			}
			wants = append(wants, want)
		}
	}
	return wants
}

// hasPolicies reports whether the caller's permissions come from policies instead of roles.
func (c *authCall) hasPolicies() bool {
	_, t, ok := c.h.Logins.GrantOf(&c.caller)
	return ok && t.GetGrant().GetApi() == logins.Vault && !t.GetGrant().GetInherits()
}

func (c *authCall) unsupported() error {
	if rest, ok := strings.CutPrefix(c.at, "auth/"); ok && !strings.HasPrefix(rest, "token/") {
		if m, _, _ := findMethod(c.realm, rest); m == nil {
			return fault.New(fault.NotFound, "no handler for route %.200q", c.at).WithHint("`vault auth list` shows the login methods")
		}
	}
	return fault.New(fault.Unsupported, "%.200q is not supported by SuperCluster's Vault API", c.at).WithHint("see docs/guides/vault-logins.md")
}

// change commits a change of the caller's realm.
func (c *authCall) change(build func(*logins.Draft) error) error {
	_, err := c.h.Logins.ChangeIn(c.ctx, c.author, c.realm, build)
	return err
}

// readFields reads the body into variables.
func (c *authCall) readFields(all fields) (params, error) {
	body, err := c.body(smallBody, all.names()...)
	if err != nil {
		return nil, err
	}
	return body, all.read(body)
}

// address returns that of the client, as the socket has it.
func (req *request) address() netip.Addr {
	from, _ := netip.ParseAddrPort(req.http.RemoteAddr) // no network contains the zero address
	return from.Addr().Unmap().WithZone("")
}

func invalid(format string, args ...any) error { return fault.New(fault.Invalid, format, args...) }
