package server

import "supercluster/api/core"

// This file keeps the exported names that other packages define.

// Heartbeats is [core.Heartbeats].
type Heartbeats = core.Heartbeats
