// Package setup creates the keys of a Helm release as Kubernetes Secrets, and issues and renews its certificates.
//
// The CA, the secrets key and the region identity are created once. They are never changed, and never created for a
// release that already has volumes. A certificate is replaced only in a Secret that this package created. The Secrets
// belong to no release, so they outlast an uninstallation, as the volumes do.
//
// A run can be interrupted and repeated. If two run at once, the API server rejects the second write to a Secret.
package setup
