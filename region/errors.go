package region

import "supercluster/internal/fault"

var errStarting = fault.New(fault.Unavailable, "this node is starting").WithHint("retry, or use another node")
