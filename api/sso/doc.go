// Package sso implements single sign-on for the API: the issuers that a region trusts, the
// verification of their JWTs, and LoginService, which exchanges a JWT for an API token.
//
// An issuer is a setting record named access/issuer/NAME that holds a pb.Issuer.
//
// Invariants:
//
//	I1 a JWT is accepted only for a configured audience, and by exactly one issuer
//	I2 no JWT is stored, logged or quoted in an error
//	I3 a login ends when its issuer is deleted, or starts to name other users
//
// Everything here is safe for concurrent use.
package sso
