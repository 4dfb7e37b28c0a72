// Package conversion holds what the importers of proxy configurations share: the verdict for each
// directive, the documents that they produce, and the files and reports that are written from them.
//
// A Result is not safe for concurrent use.
package conversion
