package rotation

import "context"

// copyAttributes gives a login the attributes of the role that PostgreSQL checks when a client
// connects. The others, such as CREATEDB and BYPASSRLS, apply because the login acts as the role.
func (db *database) copyAttributes(ctx context.Context, name string) error {
	rows, err := query(ctx, db.conn, 1, "SELECT 1 FROM pg_roles WHERE (rolsuper OR rolreplication) AND rolname = "+literal(db.role))
	if err != nil {
		return postgresFailure("read the attributes of the role", err)
	}
	if len(rows) == 0 {
		return nil
	}
	// Never SUPERUSER, which the login would keep after the role has lost it.
	const attribute = "REPLICATION"
	switch err := db.exec(ctx, "ALTER ROLE "+identifier(name)+" "+attribute); {
	case codeOf(err) == insufficientPrivilege:
		return failed("PostgreSQL: role %q has the attribute %s, which the admin cannot give to a login", db.role, attribute).
			WithHint("give the admin that attribute; before PostgreSQL 16, it must be a superuser")
	case err != nil:
		return postgresFailure("copy the attributes of the role", err)
	}
	return db.checkReplicationRules(ctx)
}

// checkReplicationRules fails if pg_hba.conf admits a standby with the password of the role, but not as
// a member of the role. A test connection cannot show that, because such lines are for the address of
// the standby. The check is skipped if the admin cannot read the rules.
func (db *database) checkReplicationRules(ctx context.Context) error {
	rows, err := query(ctx, db.conn, 1, "SELECT 1 WHERE has_table_privilege('pg_hba_file_rules', 'SELECT') AND has_function_privilege('pg_hba_file_rules()', 'EXECUTE')")
	if err == nil && len(rows) > 0 {
		rows, err = query(ctx, db.conn, 1, "WITH rules AS (SELECT * FROM pg_hba_file_rules WHERE 'replication' = ANY (database) AND auth_method <> 'reject') "+
			"SELECT 1 FROM rules r WHERE auth_method IN ('scram-sha-256', 'md5', 'password') AND "+literal(db.role)+" = ANY (user_name) AND NOT EXISTS ("+
			"SELECT FROM rules m WHERE m.user_name && ARRAY['all', "+literal("+"+db.role)+"] AND (m.address, m.netmask) IS NOT DISTINCT FROM (r.address, r.netmask))")
	}
	switch {
	case err != nil:
		return postgresFailure("read pg_hba.conf", err)
	case len(rows) > 0:
		return failed("PostgreSQL: pg_hba.conf allows replication for role %q, but not for its members", db.role).
			WithHint("put + before the name of the role in the lines for replication, and reload the configuration")
	}
	return nil
}
