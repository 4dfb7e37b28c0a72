// Package auditing provides the commands that list and verify the audit log.
//
// A command runs once, on one goroutine.
package auditing
