package wire

import "time"

// Kind is a kind of connection. The numbers are sent in the first frame, so they are never reused.
type Kind uint8

// The kinds of connection.
const (
	KindRaft     Kind = 1
	KindSnapshot Kind = 2
	KindNode     Kind = 3
	KindProbe    Kind = 4 // one question, see Probe
	KindGuest    Kind = 5 // one call, see Guest
)

// String gives the name of the kind.
func (k Kind) String() string {
	switch k {
	case KindRaft:
		return "raft"
	case KindSnapshot:
		return "snapshot"
	case KindNode:
		return "node"
	case KindProbe:
		return "probe"
	case KindGuest:
		return "guest"
	default:
		return "unknown"
	}
}

// Fault is what happens to one frame in transit.
type Fault struct {
	// Drop loses the frame.
	Drop bool
	// Duplicate sends it twice.
	Duplicate bool
	// Delay sends it later. Frames behind it on the same connection are not held up, so unequal delays reorder.
	Delay time.Duration
}

// Faults injects faults between nodes, for tests and chaos. It must be safe for concurrent use, and fast.
type Faults interface {
	// Frame is asked before each frame is sent.
	Frame(from, to string, kind Kind) Fault
	// Dial is asked before each connection is made; an error refuses it.
	Dial(from, to string, kind Kind) error
}
