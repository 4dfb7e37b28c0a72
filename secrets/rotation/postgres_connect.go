package rotation

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lazy"
	"supercluster/internal/security/signedhook"
)

const (
	connectTimeout = 5 * time.Second
	// statementTimeout limits one exchange with the server.
	statementTimeout = 15 * time.Second
	maxMessage       = 1 << 20
)

// neutralSettings overrides everything that pgconn would otherwise take from PG* variables or from
// files in the home directory.
const neutralSettings = "host=unset port=5432 user=unset password=unset passfile='' connect_timeout=0 target_session_attrs=any " +
	"sslmode=disable sslrootcert='' sslcert='' sslkey='' sslcertmode=allow sslnegotiation=postgres channel_binding=prefer require_auth='' " +
	"min_protocol_version=3.0 max_protocol_version=3.0 krbsrvname='' krbspn=''"

func neutralConfig() (*pgconn.Config, error) {
	if os.Getenv("PGSERVICE") == "" {
		return pgconn.ParseConfig(neutralSettings)
	}
	// A service cannot be unset, only replaced by another.
	file, err := os.CreateTemp("", "supercluster-pg-service-")
	if err != nil {
		return nil, err
	}
	defer os.Remove(file.Name())
	_, err = file.WriteString("[none]\n")
	if err := errors.Join(err, file.Close()); err != nil {
		return nil, err
	}
	return pgconn.ParseConfig(neutralSettings + " service=none servicefile='" + strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(file.Name()) + "'")
}

func disconnect(ctx context.Context, conn *pgconn.PgConn) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	_ = conn.Close(ctx) // the socket is closed in any case
}

// The SQLSTATE codes that rotation handles.
const (
	invalidPassword       = "28P01"
	dependentObjects      = "2BP01"
	insufficientPrivilege = "42501"
	notAuthorized         = "28000"
	readOnly              = "25006"
	undefinedObject       = "42704"
	// poolerRejection is what PgBouncer reports for a wrong password.
	poolerRejection = "08P01"
)

var sqlState = lazy.Regexp(`^[0-9A-Z]{5}$`)

// serverProblems explains SQLSTATE codes.
var serverProblems = map[string]string{
	invalidPassword: "the user or the password is wrong, or the password has expired",
	notAuthorized: "the login is not allowed; check that pg_hba.conf has a line for the admin and one for +ROLE, " +
		"and that sslmode matches them",
	"3D000": "the database does not exist",
	insufficientPrivilege: "permission denied; the admin needs CREATEROLE, the ADMIN option on the role and the right to set the role's parameters, " +
		"and both need CONNECT on the database",
	undefinedObject: "the role does not exist",
	"42710":         "a role with the name of the login already exists",
	readOnly:        "the server is read-only; set address to the primary",
	"53300":         "the server has too many connections",
	"57P01":         "the server is stopping, or an administrator has ended the session",
	"57P02":         "the server is restarting after a crash",
	"57P03":         "the server is starting or stopping",
}

func codeOf(err error) string {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok && sqlState().MatchString(e.Code) {
		return e.Code
	}
	return ""
}

func refusesTLS(err error) bool {
	return strings.Contains(err.Error(), "server refused TLS connection")
}

// postgresFailure describes the error of an action. It repeats no text of the server or of pgconn,
// because that can contain the fields of secrets.
func postgresFailure(action string, err error) *fault.Error {
	return failed("PostgreSQL: cannot %s: %s", action, problemOf(err))
}

func problemOf(err error) string {
	if all, ok := errors.AsType[*hostErrors](err); ok {
		return all.problem()
	}
	problem := "the connection was lost; check that the server is running"
	_, connecting := errors.AsType[*pgconn.ConnectError](err)
	_, lookup := errors.AsType[*net.DNSError](err)
	local, isLocal := signedhook.LocalCause(err)
	switch code := codeOf(err); {
	case serverProblems[code] != "":
		problem = serverProblems[code] + " (SQLSTATE " + code + ")"
	case code != "":
		problem = "the server reported SQLSTATE " + code + "; its log has the details"
	case lookup:
		problem = "the host name cannot be resolved"
	case pgconn.Timeout(err) || errors.Is(err, context.DeadlineExceeded):
		problem = "the server did not respond in time"
	case isLocal:
		problem = local
	case errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, pgconn.ErrConnClosed):
		problem = "the server closed the connection"
	case refusesTLS(err):
		problem = "the server does not offer TLS; enable it there, or set sslmode to disable"
	case connecting:
		problem = "the server did not send a valid response; check address and sslmode"
	}
	return problem
}
