package history

// The calls of a lease holder.
const (
	LeaseGrant   = "grant"
	LeaseKeep    = "keep-alive"
	LeaseRevoke  = "revoke"
	LeasePut     = "put"     // of Key, attached to the lease
	LeaseAcquire = "acquire" // joins the queue of Lock, or keeps the position in it
	LeaseRelease = "release"
	LeaseFenced  = "fenced" // puts Key without a lease, if Token holds Lock
)

// Lease is one call of a lease holder. Its line is written when the call has ended.
type Lease struct {
	Call string `json:"call"`
	ID   uint64 `json:"id"`
	TTL  int64  `json:"ttl"`
	// Sent is the time before the call.
	Sent    int64  `json:"sent"`
	Key     string `json:"key,omitempty"`
	Value   string `json:"value,omitempty"`
	Lock    string `json:"lock,omitempty"`
	Permits uint64 `json:"permits,omitempty"`
	// Token is the operand of a fenced put, and the result of an acquire that has succeeded.
	Token uint64 `json:"token,omitempty"`

	// Outcome is OK if the call took effect, Fail if the server said no, and otherwise Unknown.
	Outcome Type `json:"outcome"`
	// Gone is set if the server said that the lease does not exist.
	Gone     bool   `json:"gone,omitempty"`
	Revision uint64 `json:"revision,omitempty"`
}
