// Package builtin tests `supercluster proxy run` with the built-in engine as a process. It contains only tests.
package builtin
