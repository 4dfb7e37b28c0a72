// Package sidecar tests `supercluster run` and `supercluster agent` as processes, with a real server,
// a terminal, HAProxy and NGINX. It contains only tests, which run concurrently and share one server.
package sidecar
