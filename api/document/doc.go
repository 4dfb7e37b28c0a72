// Package document converts between API messages and the documents that people write for `apply`,
// and serves that conversion as DocumentService.
//
// A document is a message in YAML or JSON, with enum values in short form (`http` for
// PROTOCOL_HTTP) and bytes as text. The CLI and the server use the same code, so a text means the
// same to both. Nothing here reads records, files or environment variables. The functions and the
// Service are safe for concurrent use; a Document is not.
package document
