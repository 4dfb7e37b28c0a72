// Package resource contains the commands that read and write documents: apply, get, put, delete,
// history, diff, rollback, config, schema and txn. Package api/document converts between
// documents and API messages, and api/document/docfile reads the files of `apply`.
//
// `apply` writes nothing if any document is invalid. Commands print and connect only through their
// cli.App, and run on the goroutine that owns it.
package resource
