package rotation

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lazy"
	"supercluster/registry/secretspec"
)

const notRevoked = "old credentials are not revoked yet, which will be retried: "

// connectionString matches a PostgreSQL URL or a list of parameters that has a password.
var connectionString = lazy.Regexp(`(?i)postgres[a-z0-9+]*://[^/@:]*:[^@]+@|(^|[\s;?&])password\s*=`)

// staleFields returns the fields that repeat a PostgreSQL credential, which a rotation copies
// unchanged. It does not compare them with the old password: a caller who may write that field but not
// read the others could then test guesses.
func staleFields(r *pb.SecretRotation, value *pb.SecretValue) (names []string) {
	for _, name := range secretspec.FieldNames(value) {
		if r.GetPostgres() != nil && connectionString().MatchString(value.GetFields()[name]) {
			names = append(names, name)
		}
	}
	return names
}

// lockoutWarnings reports what an urgent rotation means for the copies.
func (j *job) lockoutWarnings() (all []string) {
	if err := j.cfg.Copies.AwaitDelivery(j.ctx, j.ref, j.latest); err != nil {
		all = append(all, "clients that read a copy cannot log in until it has the new version: "+fault.TextOf(err))
	}
	if ahead, err := j.cfg.Copies.MayBeAhead(j.began); (ahead || err != nil) && j.began.GetRotation().GetWebhook() != nil {
		all = append(all, "credentials that are newer than the restored backup are not revoked, so revoke them at the endpoint")
	}
	return all
}

// warnings reports what a rotation has left for the user to do.
func (j *job) warnings() (all []string) {
	all = append(all, j.loginWarnings...)
	for _, name := range j.staleFields {
		all = append(all, fmt.Sprintf("field %q has a connection string with a password, which rotation does not update; "+
			"clients must read the fields user and password", name))
	}
	if !external(j.latest) { // the other methods report this when they retire credentials
		if err := j.cfg.Copies.CheckDelivery(j.ref); err != nil {
			all = append(all, fault.TextOf(err))
		}
	}
	var left []string
	for _, v := range j.latest.GetStatus().GetVersions() {
		if secretspec.LeftValid(j.latest, v) {
			left = append(left, strconv.FormatUint(v.GetVersion(), 10))
		}
	}
	if len(left) == 0 {
		return all
	}
	why := "it was destroyed, or belongs to another rotation method"
	if pg := j.latest.GetRotation().GetPostgres(); pg != nil {
		why = fmt.Sprintf("it was destroyed, or its field user or username is missing, names the admin, or names neither role %q nor a login of this secret", pg.GetRole())
	}
	return append(all, fmt.Sprintf("the credential of version %s is not revoked and may still work, so revoke it yourself: %s", strings.Join(left, ", "), why))
}

// LeftBehind warns of the credentials that rotation will no longer revoke if a secret gets the settings of next, which
// is nil if the secret is destroyed.
func LeftBehind(old, next *pb.Secret) []string {
	pg, nextPG := old.GetRotation().GetPostgres(), next.GetRotation().GetPostgres()
	if secretspec.Method(old) == secretspec.Method(next) && (pg == nil || sharesServer(pg, nextPG)) {
		return nil
	}
	var logins, versions []string
	for _, v := range old.GetStatus().GetVersions() {
		switch {
		case !secretspec.Unrevoked(old, v):
		case pg != nil && v.GetRotated() && !pg.GetInPlace():
			logins = append(logins, identifier(loginName(pg.GetRole(), v.GetRotationId())))
		case pg == nil:
			versions = append(versions, fmt.Sprint(v.GetVersion()))
		}
	}
	switch {
	case len(logins) > 0:
		return []string{fmt.Sprintf("rotation no longer manages its logins on %s, and the current one does not expire; "+
			"when no client uses them, run there: DROP ROLE IF EXISTS %s", pg.GetAddress(), strings.Join(logins, ", "))}
	case len(versions) > 0:
		return []string{"the endpoint is not asked to retire the credentials of these versions, so revoke them yourself: " +
			strings.Join(versions, ", ")}
	}
	return nil
}

func sharesServer(a, b *pb.PostgresRotation) bool {
	return slices.ContainsFunc(secretspec.PostgresAddresses(a), func(address string) bool {
		return slices.Contains(secretspec.PostgresAddresses(b), address)
	})
}
