package vault

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"supercluster/api/status"
	"supercluster/api/vault/vaultengines"
	"supercluster/internal/base/fault"
)

const (
	postgresPlugin = "postgresql-database-plugin"
	keyConnection  = "db_name"
	keyUser        = "username"
	keyPassword    = "password"
	// maxDetail limits the JSON text of each of connectionDetails.
	maxDetail = 32
)

var databasePaths = []enginePath{
	{"creds/", "", endpoint{read: onDatabase(methodIssue.guard((*Handler).issueLogin))}},
	{"static-creds/", "", endpoint{read: onDatabase(methodReveal.guard((*Handler).readStaticLogin))}},
	{"config", "", endpoint{list: methodRead.guard(func(_ *Handler, req *request) (response, error) {
		return listed(req.space.Connections(req.ctx, req.mount))
	})}},
	{"config/", "", endpoint{
		read: methodRead.guard((*Handler).readConnection), write: upsert(hasConnection, (*Handler).writeConnection),
		remove: methodWrite.guard(func(_ *Handler, req *request) (response, error) {
			return response{}, req.space.DeleteConnection(req.ctx, req.mount, req.name)
		}),
	}},
	{"roles", "", endpoint{list: methodRead.guard(func(_ *Handler, req *request) (response, error) {
		return listed(req.space.Roles(req.ctx, req.mount))
	})}},
	{"roles/", "", endpoint{
		read: methodRead.guard((*Handler).readDatabaseRole), write: upsert(hasDatabaseRole, (*Handler).writeDatabaseRole),
		remove: methodWrite.guard(func(_ *Handler, req *request) (response, error) {
			return response{}, req.space.DeleteRole(req.ctx, req.mount, req.name)
		}),
	}},
	{"static-roles", "", endpoint{list: methodRead.guard(func(_ *Handler, req *request) (response, error) {
		return listed(req.space.StaticRoles(req.ctx, req.mount))
	})}},
	{"static-roles/", "", endpoint{
		read: methodRead.guard((*Handler).readStaticRole), write: onDatabase(upsert(hasStaticRole, (*Handler).writeStaticRole)),
		remove: onDatabase(methodWrite.guard(func(_ *Handler, req *request) (response, error) {
			return response{}, req.space.DeleteStaticRole(req.ctx, req.mount, req.name)
		})),
	}},
	{"rotate-root/", "", endpoint{write: onDatabase(methodWrite.guard(func(_ *Handler, req *request) (response, error) {
		return response{}, req.space.RotateRoot(req.ctx, req.mount, req.name)
	}))}},
	{"reset/", "", endpoint{write: onDatabase(methodWrite.guard(func(_ *Handler, req *request) (response, error) {
		return response{}, req.space.ResetConnection(req.ctx, req.mount, req.name)
	}))}},
	{"rotate-role/", "", endpoint{write: onDatabase(methodWrite.guard(func(_ *Handler, req *request) (response, error) {
		return response{}, req.space.RotateStaticRole(req.ctx, req.mount, req.name)
	}))}},
}

// onDatabase gives a failure of the database the status 500, which Vault's clients retry.
func onDatabase(op operation) operation {
	return func(h *Handler, req *request) (response, error) {
		resp, err := op(h, req)
		if e, ok := fault.As(status.FromGRPC(err)); ok && e.Kind == fault.Conflict {
			return errorResponse(http.StatusInternalServerError, e.Text()), nil
		}
		return resp, err
	}
}

func (h *Handler) issueLogin(req *request) (response, error) {
	l, password, err := req.space.Issue(req.ctx, req.mount, req.name, &req.caller, h.callerDeadline(req))
	if err != nil {
		return response{}, err
	}
	return response{data: object{keyUser: l.User, keyPassword: password}, lease: lease{l.ID, l.Expires.Sub(l.Issued)}}, nil
}

func hasConnection(req *request) (bool, error) {
	c, err := req.space.Connection(req.ctx, req.mount, req.name)
	return c != nil, err
}

func (h *Handler) readConnection(req *request) (response, error) {
	c, err := req.space.Connection(req.ctx, req.mount, req.name)
	if c == nil {
		return notFound, err
	}
	details := object{"connection_url": c.URL, keyUser: c.User}
	for key, value := range c.Written {
		details[key] = value
	}
	if c.CA != "" {
		details["tls_ca"] = c.CA
	}
	return response{data: object{
		"plugin_name": postgresPlugin, "plugin_version": "", "allowed_roles": orEmpty(c.AllowedRoles), "connection_details": details,
		"password_policy": "", "root_credentials_rotate_statements": orEmpty(c.RootStatements),
	}}, err
}

var (
	unsupportedConnectionSettings = []string{
		"plugin_version", "password_policy", "username_template", "tls_certificate", "private_key", "auth_type",
		"service_account_json", "self_managed", "rotation_period", "rotation_schedule", "rotation_window", "skip_static_role_import_rotation",
	}
	// connectionDetails are read back as they were written. The last three hold for any value, because a
	// session serves one request, and the password is never put in a URL.
	connectionDetails = []string{"password_authentication", "max_open_connections", "max_idle_connections", "max_connection_lifetime", "disable_escaping"}
	connectionKeys    = slices.Concat(connectionDetails, unsupportedConnectionSettings, []string{
		"plugin_name", "connection_url", keyUser, keyPassword, "allowed_roles", "verify_connection", "tls_ca", "disable_automated_rotation",
		"root_rotation_statements",
	})
)

func (h *Handler) writeConnection(req *request) (response, error) {
	body, err := req.body(smallBody, connectionKeys...)
	verify, badVerify := body.boolean("verify_connection")
	most, badMost := body.integer("max_open_connections")
	c, unread := req.space.Connection(req.ctx, req.mount, req.name)
	if err := cmp.Or(err, badVerify, badMost, unread, body.rejectAny(unsupportedConnectionSettings...)); err != nil {
		return response{}, err
	}
	if plugin := scalar(body["plugin_name"]); plugin != postgresPlugin && (plugin != "" || c == nil) {
		return response{}, fault.Field("plugin_name", "must be %s, because SuperCluster supports no other database", postgresPlugin)
	}
	hashing := scalar(body["password_authentication"])
	if hashing != "" && hashing != keyPassword && hashing != "scram-sha-256" {
		return response{}, fault.Field("password_authentication", "must be password or scram-sha-256")
	}
	if most < 0 || most > vaultengines.MaxOpen {
		most = vaultengines.MaxOpen
	}
	c = cmp.Or(c, &vaultengines.Connection{})
	previous := c.Hosts()
	user, password, err := c.SetURL(cmp.Or(scalar(body["connection_url"]), c.URL))
	if err != nil {
		return response{}, err
	}
	c.User = cmp.Or(user, scalar(body[keyUser]), c.User)
	allowed := body.list("allowed_roles")
	for i := range allowed {
		allowed[i] = strings.TrimSpace(allowed[i])
	}
	setIf(body, "allowed_roles", &c.AllowedRoles, allowed)
	setIf(body, "root_rotation_statements", &c.RootStatements, body.texts("root_rotation_statements"))
	setIf(body, "tls_ca", &c.CA, scalar(body["tls_ca"]))
	setIf(body, "password_authentication", &c.HashPasswords, hashing == "scram-sha-256")
	setIf(body, "max_open_connections", &c.MaxOpen, int(most))
	written := params{}
	maps.Copy(written, c.Written)
	for _, key := range connectionDetails {
		if len(body[key]) > maxDetail {
			return response{}, fault.Field(key, "is too long")
		} else if !isNull(body[key]) {
			written[key] = body[key]
		}
	}
	c.Written = written
	err = req.space.PutConnection(req.ctx, req.mount, req.name, c, cmp.Or(password, scalar(body[keyPassword])), verify || isNull(body["verify_connection"]))
	for i := 0; err == nil && i < len(c.Warnings); i++ {
		req.warn("%s", c.Warnings[i])
	}
	if err == nil && previous != "" && previous != c.Hosts() {
		if moved, _ := req.space.StaticRolesOf(req.ctx, req.mount, req.name); len(moved) > 0 { // the write has succeeded
			req.warn("The static roles now use the new address. If %s is another server, it keeps their logins until you drop them there.", previous)
		}
	}
	return response{}, err
}

func hasDatabaseRole(req *request) (bool, error) {
	r, err := req.space.Role(req.ctx, req.mount, req.name)
	return r != nil, err
}

func (h *Handler) readDatabaseRole(req *request) (response, error) {
	r, err := req.space.Role(req.ctx, req.mount, req.name)
	if r == nil {
		return notFound, err
	}
	return response{data: object{
		keyConnection: r.Connection, "default_ttl": seconds(r.DefaultTTL), "max_ttl": seconds(r.MaxTTL), "credential_type": keyPassword,
		"creation_statements": orEmpty(r.Create), "renew_statements": orEmpty(r.Renew), "revocation_statements": orEmpty(r.Revoke),
		"rollback_statements": orEmpty(r.Rollback),
	}}, err
}

// roleBody reads the body of a role, of which some parameters can only have their defaults.
func (req *request) roleBody(known, unsupported []string) (params, error) {
	unsupported = append(unsupported, "credential_config")
	body, err := req.body(smallBody, slices.Concat(known, unsupported, []string{keyConnection, "credential_type", "name"})...)
	if given := scalar(body["credential_type"]); given != "" && given != keyPassword {
		return nil, unsupportedParameter("credential_type")
	}
	return body, cmp.Or(err, body.rejectAny(unsupported...))
}

func (h *Handler) writeDatabaseRole(req *request) (response, error) {
	body, err := req.roleBody([]string{
		"creation_statements", "renew_statements", "revocation_statements", "rollback_statements", "default_ttl", "max_ttl",
	}, nil)
	usual, badUsual := body.duration("default_ttl")
	most, badMost := body.duration("max_ttl")
	if err := cmp.Or(err, badUsual, badMost); err != nil {
		return response{}, err
	}
	return response{}, req.space.PutRole(req.ctx, req.mount, req.name, func(r *vaultengines.Role) {
		setIf(body, keyConnection, &r.Connection, scalar(body[keyConnection]))
		setIf(body, "creation_statements", &r.Create, body.texts("creation_statements"))
		setIf(body, "renew_statements", &r.Renew, body.texts("renew_statements"))
		setIf(body, "revocation_statements", &r.Revoke, body.texts("revocation_statements"))
		setIf(body, "rollback_statements", &r.Rollback, body.texts("rollback_statements"))
		setIf(body, "default_ttl", &r.DefaultTTL, usual)
		setIf(body, "max_ttl", &r.MaxTTL, most)
	})
}

func hasStaticRole(req *request) (bool, error) {
	return req.space.StaticRole(req.mount, req.name) != nil, nil
}

// describeStaticRole also warns of a role with logins. The response to a write cannot, because it has the status 204.
func (req *request) describeStaticRole(r *vaultengines.StaticRole) object {
	if !r.InPlace {
		req.warn("This static role creates a login for each rotation, so use the username in static-creds. "+
			"The password is not that of %q, and locking that user does not end the logins.", r.User)
	}
	return object{keyUser: r.User, "rotation_period": seconds(r.Period), "last_vault_rotation": r.Rotated.Format(time.RFC3339Nano)}
}

func (h *Handler) readStaticRole(req *request) (response, error) {
	r := req.space.StaticRole(req.mount, req.name)
	if r == nil {
		return notFound, nil
	}
	statements, err := req.space.RotationStatements(req.ctx, req.mount, req.name)
	data := req.describeStaticRole(r)
	data[keyConnection], data["credential_type"], data["rotation_statements"] = r.Connection, keyPassword, orEmpty(statements)
	return response{data: data}, err
}

func (h *Handler) writeStaticRole(req *request) (response, error) {
	body, err := req.roleBody([]string{keyUser, "rotation_period", "rotation_statements"},
		[]string{"rotation_schedule", "rotation_window", "skip_import_rotation", "self_managed_password", keyPassword})
	period, badPeriod := body.duration("rotation_period")
	if err := cmp.Or(err, badPeriod); err != nil {
		return response{}, err
	}
	old := req.space.StaticRole(req.mount, req.name)
	r := cmp.Or(old, &vaultengines.StaticRole{})
	r.Connection, r.User, r.Period = cmp.Or(scalar(body[keyConnection]), r.Connection), cmp.Or(scalar(body[keyUser]), r.User), cmp.Or(period, r.Period)
	setIf(body, "rotation_statements", &r.Statements, new(body.texts("rotation_statements")))
	if err := req.space.PutStaticRole(req.ctx, req.mount, req.name, *r); err != nil || old != nil {
		return response{}, err
	}
	warning, err := req.space.InheritUser(req.ctx, req.mount, req.name)
	if warning != "" {
		req.warnings = append(req.warnings, warning)
	}
	return response{}, err
}

func (h *Handler) readStaticLogin(req *request) (response, error) {
	r, user, password, err := req.space.StaticLogin(req.ctx, req.mount, req.name)
	if err != nil {
		return response{}, err
	}
	data := req.describeStaticRole(r)
	data[keyUser], data[keyPassword], data["ttl"] = user, password, seconds(time.Until(r.Rotated.Add(r.Period)))
	return response{data: data}, nil
}

func orEmpty(list []string) []string {
	if list == nil {
		return []string{}
	}
	return list
}
