// Package programs tests the etcd API with unmodified third-party programs: kube-apiserver, Patroni, etcdctl, Traefik, and the
// etcd clients for Go, Python and Node.js.
//
// It contains only tests, which tools/third-party.sh runs. All programs share one region of three server processes, and run at the
// same time. Each has a tenant of its own, which its client certificate selects. The package does not link the server.
package programs
