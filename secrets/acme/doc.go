// Package acme obtains and renews the certificates that have ACME settings.
//
// One Runner works for a region at a time. All progress is in the certificate's record: keys are
// stored before the CA learns of them, and the order before it is validated, so another Runner
// continues where this one stopped. Each write is conditional on the state that the attempt last saw.
//
// A Runner is safe for concurrent use.
package acme
