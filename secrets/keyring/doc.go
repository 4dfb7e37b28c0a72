// Package keyring holds the keys that encrypt secrets.
//
// The file `secrets.key` or a KMS encrypts the master key of a region. The master key encrypts all
// other keys. Each is a record of the kind authority, whose value is a StoredKeySet:
//
//	master       the master key; during a rotation also the previous one, encrypted by the new one
//	tenant/UID   the key that encrypts the data keys of a tenant's secrets
//	region/NAME  a key of the region; only the replication key gets new versions
//	envelope     the keys of certificates and webhook secrets, including retired key files
//
// A node that cannot decrypt the master key is sealed.
//
// Invariants:
//
//	I1 the newest master key decrypts, directly or through the previous one, every record of the ring
//	I2 a transaction that writes a key fails if the master record has changed since it was read
//	I3 a request for a secret calls the KMS only if the master record has changed or does not exist yet
//	I4 no error, status or log entry shows a key
//
// A Ring is safe for concurrent use.
package keyring
