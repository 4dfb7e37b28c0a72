package main

import buildversion "supercluster/internal/base/version"

// The linker sets these in `make build` and `make release`.
var version, commit string

func init() { version, commit = buildversion.Identify(version, commit) }
