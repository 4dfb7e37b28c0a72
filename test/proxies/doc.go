// Package proxies has the differential tests of `supercluster import nginx` and `import haproxy`. Each
// test runs the real proxy with a configuration and Envoy with its import, sends both the same requests,
// and compares what the client and the backends see. The tests use the binary that `make build` writes.
package proxies
