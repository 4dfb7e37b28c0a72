// Package runbook runs the commands of the federation runbook against real servers with TLS and
// access control, while Envoy serves an open and a protected route. It contains only tests.
package runbook
