// Package docfile reads the files of documents that -f names, so that they mean the same to `apply` and to `proxy run -f`.
//
// The steps are ReadTexts, Parse, Prepare, Distinct and Expand. `apply` calls them one by one, with its own checks in between.
// Read runs all that follow ReadTexts. RequireAllRead finds the documents in a directory that these would miss.
//
// Nothing here contacts a server, writes a file or prints. The functions are safe for concurrent use; an Entry is not.
package docfile
