package wire

import "supercluster/region/noderpc"

// Methods that other packages handle, kept for compatibility. New code uses package noderpc.
const (
	MethodHeartbeats  = noderpc.Heartbeats
	MethodProxies     = noderpc.Proxies
	MethodForward     = noderpc.Forward
	MethodAges        = noderpc.Ages
	MethodAsk         = noderpc.Ask
	MethodReach       = noderpc.Reach
	MethodCertificate = noderpc.Certificate
	MethodTraffic     = noderpc.Traffic
	MethodApplied     = noderpc.Applied
	MethodFirewall    = noderpc.Firewall
	MethodPreview     = noderpc.Preview
	MethodCounters    = noderpc.Counters
)
