// Package proxies has the differential tests of `supercluster import nginx` and `import haproxy`. Each
// test runs the real proxy with a configuration and a gateway with its import, sends both the same requests,
// and compares what the client and the backends see. The gateway is first Envoy, and then the built-in proxy.
// The tests use the binary that `make build` writes.
package proxies
