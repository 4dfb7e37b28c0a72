// Package engines tests Envoy and the built-in proxy against an xDS server that runs in the test process. It has only tests.
package engines
