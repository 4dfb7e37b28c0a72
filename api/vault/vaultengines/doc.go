// Package vaultengines stores the mounts of the Vault API, and implements its transit and database engines.
//
// The state of a namespace is in records of the kind vault-engine, whose values are JSON:
//
//	mounts                    the Table
//	mount/ID/key/NAME         a transit Key, without its material
//	mount/ID/connection/NAME  a Connection, without its password
//	mount/ID/role/NAME        a Role
//	lease/LEASE_ID            a Lease
//
// The material of a transit key is stored like the versions of a secret, so the key ring encrypts and
// rotates it. Its name, /engine/MOUNT_ID/KEY_ID, is not valid for a secret, so no API can read it. The data
// of KV mounts, the passwords of connections and static roles are ordinary secrets in the folder of the mount,
// or in its spare folder if another mount has the name. Table.mountOf decides to which mount a secret belongs.
//
// Invariants:
//
//	I1 the path of a mount is not a prefix of that of another, nor is its folder, unless that is empty
//	I2 a lease is stored before its login is created, and removed only after the login is gone
//	I3 a lease that has ended is never renewed
//	I4 no key, password or plaintext reaches a log or an error
//	I5 a secret that was not written through a mount is destroyed only on explicit request
//	I6 a secret belongs to one mount, which changes only when a mount is enabled for its folder or disabled
//	I7 a new password of an admin is stored before PostgreSQL gets it, and the old one is kept until the new one works
//
// The package does not authorize. Engines is safe for concurrent use; a Space belongs to one goroutine.
package vaultengines
