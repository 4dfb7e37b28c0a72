// Package rbac holds the stored state of access control: roles, bindings, API tokens and settings.
//
// A Policy is the part of the registry view that holds these records. The package also validates
// them, defines the token format, and reviews each change for privilege escalation and for the loss
// of the last administrator. Package access evaluates the compiled rules.
//
// Invariants:
//
//	I1 a token is stored only as a hash
//	I2 records belong to the numeric ID of a tenant, which is never reused, so a new tenant does not
//	   inherit the records of a deleted tenant with the same name
//	I3 no caller can grant a permission that it does not have
//	I4 a record of another region applies only to the tokens of that region, in the linked tenant, and
//	   within the ceiling of the link
//	I5 a role or a binding that another member of a group has changed grants nothing beyond the ceiling of the link to that member
//
// All functions are pure: the time and random bytes are arguments. A published Policy is immutable
// and safe for concurrent use.
package rbac
