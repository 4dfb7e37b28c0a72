// Package logins is what the logins and policies of the Vault and Consul APIs have in common.
// docs/guides/vault-logins.md describes the behaviour.
//
// Each API has a realm in every namespace: its policies, login methods and roles, which are stored as
// access settings, and the tokens that name them. An API compiles the policies of a token together to
// the rules of package access, which makes every decision.
// The etcd API keeps its users and roles in a realm without tokens, through RealmAt and Commit.
//
// Invariants:
//
//	I1 a realm grants nothing outside its tenant, and no other realm can use its login methods
//	I2 the rights of a token reflect the policies of the same view
//	I3 a token is valid only while its ancestors are, and never exceeds them
//	I4 the changes of a realm are serializable
//	I5 no error contains a token or a JWT
//
// A Service is safe for concurrent use.
package logins
