// Package transparent tests transparent proxying with real servers and Envoys, on hosts that are network namespaces.
// It contains only tests, which require root. They run concurrently, each on its own network.
package transparent
