package rotation

import (
	"context"
	"slices"
	"strings"

	"supercluster/internal/base/lazy"
)

var (
	parameterName = lazy.Regexp(`^[A-Za-z_][\w.]{0,62}$`)
	listItem      = lazy.Regexp(`"(?:[^"]|"")*"|[^,\s]+`)

	// PostgreSQL quotes each item of these parameters. The first are lists of identifiers.
	identifierLists = []string{"search_path", "temp_tablespaces"}
	fileLists       = []string{"local_preload_libraries", "session_preload_libraries"}
)

func notParameterName(name string) bool { return !parameterName().MatchString(name) }

// parameterValue converts a value in pg_db_role_setting to the form that SET takes.
func parameterValue(name, value string) string {
	identifiers := slices.Contains(identifierLists, name)
	items := listItem().FindAllString(value, -1)
	if !identifiers && !slices.Contains(fileLists, name) || len(items) == 0 {
		return literal(value)
	}
	for i, item := range items {
		if len(item) > 1 && item[0] == '"' {
			item = strings.ReplaceAll(item[1:len(item)-1], `""`, `"`)
		} else if identifiers {
			item = strings.Map(lowerASCII, item)
		}
		items[i] = literal(item)
	}
	return strings.Join(items, ", ")
}

func lowerASCII(r rune) rune {
	if 'A' <= r && r <= 'Z' {
		return r - 'A' + 'a'
	}
	return r
}

// setStatement sets a parameter of a login in one database, or in all if that is empty.
func setStatement(login, in, name, value string) string {
	alter := "ALTER ROLE " + identifier(login)
	if in != "" {
		alter += " IN DATABASE " + identifier(in)
	}
	return alter + " SET " + identifier(name) + " = " + parameterValue(name, value)
}

func (db *database) setParameter(ctx context.Context, login, in, name, value string) error {
	err := db.exec(ctx, setStatement(login, in, name, value))
	if notParameterName(name) {
		name = "with an unusual name"
	}
	switch {
	case codeOf(err) == insufficientPrivilege:
		return failed("PostgreSQL: role %q has the parameter %s, which the admin cannot give to a login", db.role, name).
			WithHint("run GRANT SET ON PARAMETER for the admin; before PostgreSQL 15, it must be a superuser")
	case err != nil:
		return postgresFailure("copy the parameter "+name, err)
	}
	return nil
}

// copyParameters gives a login the parameters of the role, such as search_path, which a member does not inherit.
func (db *database) copyParameters(ctx context.Context, login string) error {
	rows, err := query(ctx, db.conn, 2, "SELECT d.datname, unnest(s.setconfig) FROM pg_db_role_setting s "+
		"JOIN pg_roles r ON r.oid = s.setrole LEFT JOIN pg_database d ON d.oid = s.setdatabase WHERE r.rolname = "+literal(db.role))
	if err != nil {
		return postgresFailure("read the parameters of the role", err)
	}
	for _, row := range rows {
		switch name, value, _ := strings.Cut(row[1], "="); name {
		case "role": // see copyInitialRoles
		case "session_authorization":
			db.warn("role %q has the parameter session_authorization, which a login cannot use; set the parameter role instead", db.role)
		default:
			if err := db.setParameter(ctx, login, row[0], name, value); err != nil {
				return err
			}
		}
	}
	return nil
}

// canBecome is the privilege of pg_has_role for SET ROLE.
const canBecome = "CASE WHEN current_setting('server_version_num')::int < 160000 THEN 'MEMBER' ELSE 'SET' END"

// initialRoles selects the current_user of a new session of the role r: first for databases without a setting of their own,
// and then for each database. PostgreSQL uses the most specific setting that names a role which r can become.
const initialRoles = `SELECT d.datname, d.datname = current_database(), coalesce((
		SELECT t.rolname FROM pg_db_role_setting s CROSS JOIN unnest(s.setconfig) c
		JOIN pg_roles t ON c = 'role=' || t.rolname OR c = 'role=none' AND t.oid = r.oid
		WHERE s.setrole IN (0, r.oid) AND s.setdatabase IN (0, d.oid)
		AND pg_has_role(r.oid, t.oid, ` + canBecome + `)
		ORDER BY s.setrole = 0, s.setdatabase = 0 LIMIT 1
	), r.rolname)
	FROM pg_roles r, (SELECT oid, datname FROM pg_database UNION ALL SELECT 0, '') d`

// copyInitialRoles makes the sessions of a login begin as those of the role do: as the role, or as the one in its parameter
// role. It returns that role for the database of the session.
func (db *database) copyInitialRoles(ctx context.Context, login string) (here string, err error) {
	rows, err := query(ctx, db.conn, 3, initialRoles+" WHERE r.rolname = "+literal(db.role)+" ORDER BY d.oid")
	if err != nil {
		return "", postgresFailure("read the parameters of the role", err)
	}
	for i, row := range rows {
		if i == 0 || row[2] != rows[0][2] {
			if row[2], err = db.setInitialRole(ctx, login, row[0], row[2]); err != nil {
				return "", err
			}
		}
		if row[1] == "t" {
			here = row[2]
		}
	}
	return here, nil
}

// setInitialRole sets the parameter role of a login, and returns its value. That is the role of the secret if the login cannot
// become the wanted one, as with a superuser that is not its member, or if the admin may not set it.
func (db *database) setInitialRole(ctx context.Context, login, in, wanted string) (string, error) {
	if wanted != db.role {
		member, err := query(ctx, db.conn, 1, "SELECT 1 WHERE pg_has_role("+literal(login)+", "+literal(wanted)+", "+canBecome+")")
		if err != nil {
			return "", postgresFailure("read the memberships of the role", err)
		}
		if len(member) > 0 && db.try(ctx, setStatement(login, in, "role", wanted)) == nil {
			return wanted, nil
		}
		db.warn("the login of role %q does not get its parameter role; make it and the admin members of the role in that parameter", db.role)
	}
	return db.role, db.setParameter(ctx, login, in, "role", db.role)
}
