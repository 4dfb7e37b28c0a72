// Package catalog contains the commands for services and their scopes: service, lookup, explain,
// tenant and namespace.
//
// It never selects endpoints itself, and prints the selection of the server. Commands print and
// connect only through their cli.App, and run on the goroutine that owns it.
package catalog
