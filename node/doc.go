// Package node runs a node of a region.
//
// [Run] serves with a configuration from [LoadConfig]. [Join] and [Restore] prepare a data directory for it, and [Validate] and
// [Probe] examine a node without starting it. [NewDev] runs regions for development and tests.
//
// This package is the only place that connects the components of a node. It makes no decision that a component could make.
// features.go lists the features of a node in start order, and each feature has its constructor in another file.
// Several nodes can run in one process, if they have different ports and data directories.
package node
