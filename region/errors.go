package region

import "supercluster/internal/base/fault"

var errStarting = fault.New(fault.Unavailable, "this node is starting").WithHint("retry, or use another node")
