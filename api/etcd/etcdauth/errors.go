package etcdauth

import (
	"errors"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"supercluster/api/etcd"
	"supercluster/api/status"
	"supercluster/internal/base/fault"
)

// The errors of the Auth service, which clients recognize by their text.
var (
	errNoUser         = etcd.Reject(fault.NotFound, rpctypes.ErrGRPCUserNotFound)
	errNoRole         = etcd.Reject(fault.NotFound, rpctypes.ErrGRPCRoleNotFound)
	errNoRootUser     = etcd.Reject(fault.NotFound, rpctypes.ErrGRPCRootUserNotExist)
	errNoRootRole     = etcd.Reject(fault.NotFound, rpctypes.ErrGRPCRootRoleNotExist)
	errRoleNotGranted = etcd.Reject(fault.NotFound, rpctypes.ErrGRPCRoleNotGranted)
	errNotGranted     = etcd.Reject(fault.NotFound, rpctypes.ErrGRPCPermissionNotGranted)
	errUserExists     = etcd.Reject(fault.Exists, rpctypes.ErrGRPCUserAlreadyExist)
	errRoleExists     = etcd.Reject(fault.Exists, rpctypes.ErrGRPCRoleAlreadyExist)
	errEmptyUser      = etcd.Reject(fault.Invalid, rpctypes.ErrGRPCUserEmpty)
	errEmptyRole      = etcd.Reject(fault.Invalid, rpctypes.ErrGRPCRoleEmpty)
	errNoPermission   = etcd.Reject(fault.Invalid, rpctypes.ErrGRPCPermissionNotGiven)
	errManagement     = etcd.Reject(fault.Invalid, rpctypes.ErrGRPCInvalidAuthMgmt)

	// errNotEnabled makes a client continue without a token.
	errNotEnabled = etcd.Reject(fault.Unsupported, rpctypes.ErrGRPCAuthNotEnabled)
	// errNoCredential and errInvalidToken make a client that has a password authenticate again.
	errNoCredential = unauthenticated(rpctypes.ErrGRPCUserEmpty, "the caller is not authenticated: it presented no token and no certificate")
	errInvalidToken = unauthenticated(rpctypes.ErrGRPCInvalidAuthToken, "the etcd token is not valid: its user, password or namespace has changed")
	errLoginFailed  = unauthenticated(rpctypes.ErrGRPCAuthFailed, "invalid user name or password")
)

// rejectedToken is errLoginFailed for an API token, with the reason for the logs.
func rejectedToken(cause error) error {
	return fault.Wrap(fault.Unauthenticated, errors.Join(errLoginFailed, cause), "%s", status.Public(cause).Message)
}

// suspended keeps the text of an error of Config.CheckUser, which clients would otherwise receive as "no leader".
func suspended(cause error) error {
	return etcd.Reject(fault.KindOf(cause), status.ToGRPC(cause))
}

// unauthenticated returns one of etcd's errors with a message of our own for the logs.
func unauthenticated(etcdError error, message string) error {
	return fault.Wrap(fault.Unauthenticated, etcd.Reject(fault.Unauthenticated, etcdError), "%s", message)
}
