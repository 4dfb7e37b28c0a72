// Package operate contains the commands that operate a region: status, members, upgrade, backup,
// tls, doctor and support-bundle. It also locates and opens backups for `backup restore`, which is
// in package main.
//
// It never starts a node. Commands print and connect only through their cli.App, and run on the
// goroutine that owns it.
package operate
