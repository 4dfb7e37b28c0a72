package rotation

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
)

const (
	// dropDelay lets a client that authenticated just before the end appear as a session.
	dropDelay = time.Second
	// maxDropRetry is the longest pause between attempts to drop a login that is still in use.
	maxDropRetry = time.Hour
)

// account is a role in the catalog.
type account struct {
	name string
	// until is the expiry of the password, or zero.
	until time.Time
	// ours is set for a login of the secret, admin for the roles of the admin's session.
	ours, admin, inUse, canLogIn bool
}

// accounts lists the roles r that meet a condition.
func (db *database) accounts(ctx context.Context, condition string) (all []account, err error) {
	rows, err := query(ctx, db.conn, 6, "SELECT rolname, "+
		"CASE WHEN isfinite(rolvaliduntil) THEN (extract(epoch FROM rolvaliduntil) * 1000000)::bigint END, "+
		db.marked()+", rolname IN (session_user, current_user), EXISTS (SELECT FROM pg_stat_activity WHERE usesysid = r.oid), "+
		"rolcanlogin AND (rolconnlimit <> 0 OR rolsuper) FROM pg_roles r WHERE "+condition)
	if err != nil {
		return nil, postgresFailure("list the logins", err)
	}
	for _, row := range rows {
		a := account{name: row[0], ours: row[2] == "t", admin: row[3] == "t", inUse: row[4] == "t", canLogIn: row[5] == "t"}
		if micros, err := strconv.ParseInt(row[1], 10, 64); err == nil {
			a.until = time.UnixMicro(micros)
		}
		all = append(all, a)
	}
	return all, nil
}

// try runs a statement whose failure does not abort the transaction.
func (db *database) try(ctx context.Context, sql string) error {
	err := db.exec(ctx, "SAVEPOINT try; "+sql+"; RELEASE try")
	if err != nil {
		_ = db.exec(ctx, "ROLLBACK TO try; RELEASE try") // if it fails, so does the commit
	}
	return err
}

// expire sets the end of a role's password. The zero time removes it.
func (db *database) expire(ctx context.Context, a account, end time.Time) error {
	if a.until.Equal(end) {
		return nil
	}
	until := "infinity"
	if !end.IsZero() {
		until = end.UTC().Format("2006-01-02 15:04:05.000000+00")
	}
	if err := db.try(ctx, "ALTER ROLE "+identifier(a.name)+" VALID UNTIL "+literal(until)); err != nil {
		return postgresFailure("set the expiry of a password", err)
	}
	return nil
}

// retireLogins gives each login of the secret the expiry that its versions call for, and drops the
// expired ones.
func (j *job) retireLogins(ctx context.Context) (l *ledger, failure error) {
	db, err := j.openDatabase(ctx)
	if err != nil {
		return nil, err
	}
	if err := db.transact(ctx, func() error {
		// A login is staged before it is created, so a ledger that is read after the catalog knows of
		// every login in it, even if this node is no longer the leader.
		logins, err := db.accounts(ctx, db.marked())
		if err != nil {
			return err
		}
		if l, err = j.readLedger(ctx); err != nil {
			return err
		}
		isOther := func(c *credential) bool {
			return !slices.ContainsFunc(logins, func(a account) bool { return a.name == c.identity })
		}
		var others []account
		if slices.ContainsFunc(l.credentials, isOther) {
			// The names are compared here, because a value must not appear in a statement, which may be logged.
			if others, err = db.accounts(ctx, "NOT "+db.marked()); err != nil {
				return err
			}
		}
		now := time.Now()
		claimed, err := j.claimLogins(ctx, l, others, now)
		logins, failure = append(logins, claimed...), err
		if l.lostCurrent(slices.Concat(logins, others), now) {
			l.current.outcome = postponed
			failure = failed("PostgreSQL: the login of the current version has been dropped or has expired").
				WithHint("run `supercluster secret rotate`; until then, logins that the secret does not know stay valid")
		}
		for _, login := range logins {
			failure = cmp.Or(failure, j.settleLogin(ctx, l, login, now))
		}
		for _, c := range l.credentials {
			if isOther(c) && c.outcome != postponed {
				failure = cmp.Or(failure, db.settleOther(ctx, c, others, now))
			}
		}
		return nil
	}); err != nil {
		return nil, cmp.Or(failure, err)
	}
	if failure == nil {
		l.discarded = l.abandoned
	}
	return l, failure
}

// settleLogin handles a login that a rotation of the secret has created.
func (j *job) settleLogin(ctx context.Context, l *ledger, login account, now time.Time) error {
	db, c := j.database, l.find(login.name)
	switch {
	case c != nil && c.outcome == postponed:
		return nil
	case c != nil:
		if end := c.expiryOf(login); reached(end, now) { // an expiry that the versions do not know is not undone
			c.live, c.end = false, end
		}
	case createdBy(login.name, l.pending):
		return nil
	case !login.until.IsZero(): // its version is retired or no longer retained
		c = &credential{end: lifecycle.Earliest(login.until, j.overlapLimit)}
	case slices.ContainsFunc(l.abandoned, func(id string) bool { return createdBy(login.name, id) }):
		c = &credential{end: now}
	case l.current != nil && l.current.outcome == postponed: // it may be the only login that works
		return nil
	case j.undelivered != nil && leakTime(j.latest).IsZero():
		l.waits = true
		return nil
	default: // for example, it is newer than the backup that the region was restored from
		if served, err := j.cfg.Copies.MayBeAhead(j.latest); served || err != nil {
			return err
		}
		c = &credential{end: lifecycle.Earliest(now.Add(l.overlap), j.overlapLimit)}
	}
	if login.admin {
		c.outcome = foreign
		return nil
	}
	end := c.end
	if c.live {
		end = time.Time{}
	}
	if err := db.expire(ctx, login, end); err != nil {
		return err
	}
	if !c.ended(now) {
		if c.outcome = valid; !c.live {
			l.cleanup = lifecycle.Earliest(l.cleanup, end.Add(dropDelay))
		}
		return nil
	}
	// Without a password, the login fails even if the server's clock is behind.
	if err := db.try(ctx, "ALTER ROLE "+identifier(login.name)+" PASSWORD NULL"); err != nil {
		return postgresFailure("remove the password of a login", err)
	}
	c.outcome = revoked
	// Dropping the role of an open session would break some of its statements.
	if !login.inUse && reached(login.until, now.Add(-dropDelay)) {
		switch err := db.try(ctx, "DROP ROLE "+identifier(login.name)); {
		case err == nil:
			return nil
		case codeOf(err) != dependentObjects:
			return postgresFailure("drop a login", err)
		}
		j.log.Warn("an expired PostgreSQL login cannot be dropped, because it owns objects or has privileges of its own")
	}
	l.cleanup = lifecycle.Earliest(l.cleanup, now.Add(min(max(now.Sub(end), dropDelay), maxDropRetry)))
	return nil
}

// settleOther handles a credential whose user is not a login of the secret. Of these, only the
// password of the role itself is expired.
func (db *database) settleOther(ctx context.Context, c *credential, others []account, now time.Time) error {
	if c.identity == "" || strings.Contains(c.identity, "\x00") {
		c.outcome = foreign
		return nil
	}
	if c.end.IsZero() { // no rotation has replaced it
		c.outcome = valid
		return nil
	}
	if i := slices.IndexFunc(others, func(a account) bool { return a.name == c.identity }); i >= 0 {
		role := others[i]
		if createdBy(role.name, c.rotationID) && reached(role.until, now) { // by the former home
			c.outcome = revoked
			return nil
		}
		// Without the value, only an expiry that an earlier rotation has set is brought forward.
		if role.name != db.role || role.admin || c.value == nil && role.until.IsZero() {
			c.outcome = foreign
			return nil
		}
		if err := db.expire(ctx, role, c.expiryOf(role)); err != nil {
			return err
		}
	} else if c.rotationID == "" {
		c.outcome = foreign
		return nil
	} else if !c.live && createdBy(c.identity, c.rotationID) { // it has been dropped, for example since a backup
		c.outcome = revoked
		return nil
	}
	if c.outcome = valid; c.ended(now) {
		c.outcome = revoked
	}
	return nil
}

// expiryOf returns the expiry for the password of a role. It never extends an expiry that someone else
// has set.
func (c *credential) expiryOf(role account) time.Time {
	until := role.until
	for _, v := range c.versions {
		if v.GetValidUntil() != nil && v.GetValidUntil().AsTime().Equal(role.until) {
			until = time.Time{}
		}
	}
	if c.live {
		return until
	}
	return lifecycle.Earliest(until, c.end)
}

// discardLogin drops the login of a rotation whose secret has been removed, which nothing else would
// do. Nobody has its password, so a failure is harmless.
func (j *job) discardLogin(ctx context.Context, name string) {
	if s, ok := j.cfg.View().Secret(j.ref.NamespaceKey, j.ref.Name); ok && j.isSame(s.Message) {
		return
	}
	if err := j.database.exec(ctx, "DROP ROLE IF EXISTS "+identifier(name)); err != nil {
		j.log.Warn("the secret was removed during a rotation", "error", fault.TextOf(postgresFailure("drop the unused login", err)))
	}
}
