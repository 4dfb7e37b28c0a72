package record

import "encoding/binary"

// LevelMoves is the feature level from which homes can be moved and taken over without a gap.
const LevelMoves = 7

// PlacementState is the part of a move that Apply enforces. Package federation/adoption has the rest.
type PlacementState uint8

// The flags of a PlacementState.
const (
	// PlacementTracked is set once a placement has taken part in a move or a takeover. Its record then
	// holds the state of that protocol. The other flags imply it.
	PlacementTracked PlacementState = 1 << iota
	// PlacementHeld is set while this region is the home but accepts no writes, because it has released
	// the placement or is still adopting its records.
	PlacementHeld
	// PlacementHandedOver is set in a former home whose successor has received all of its changes.
	PlacementHandedOver
)

// Has reports whether any of the flags is set.
func (s PlacementState) Has(flags PlacementState) bool { return s&flags != 0 }

// MaxRecalled is the greatest number of requests in one Recall.
const MaxRecalled = 1000

// Recall adds requests that former homes have applied to the request IDs of the operation's tenant, so
// that a retry is recognized after a move.
type Recall struct{ Requests []AppliedRequest }

// AppliedRequest is a transaction that changed placed records.
type AppliedRequest struct {
	ID       string
	Revision uint64
	// Succeeded is set if its comparisons held.
	Succeeded bool
	Hash      RequestHash
}

// recalledHash is added to the flag Succeeded of a recalled request that is followed by its hash.
const recalledHash = 2

func appendRecall(dst []byte, b *Recall) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(b.Requests)))
	for _, r := range b.Requests {
		dst = append(binary.AppendUvarint(appendString(dst, r.ID), r.Revision), flag(r.Succeeded, 1)|flag(r.Hash.Known(), recalledHash))
		if r.Hash.Known() {
			dst = appendRequestHash(dst, r.Hash)
		}
	}
	return dst
}

func (c *cursor) recallOp() *Recall {
	b := &Recall{}
	for range c.count(3) {
		r := AppliedRequest{ID: c.string(), Revision: c.uint64()}
		flags := c.uint8()
		r.Succeeded = flags&^recalledHash != 0
		if flags&recalledHash != 0 {
			r.Hash = c.requestHash()
		}
		b.Requests = append(b.Requests, r)
	}
	return b
}

// extensionRequest is the first byte of a feed record's extension that begins with a request ID.
const extensionRequest = 1

// SetRequest stores the request ID of the record's transaction in its extension.
func (r *FeedRecord) SetRequest(id string, hash RequestHash, succeeded bool) {
	r.Extension = appendString([]byte{extensionRequest, flag(succeeded, 1)}, id)
	if hash.Known() {
		r.Extension = appendRequestHash(r.Extension, hash)
	}
}

// Request returns what SetRequest has stored, if anything.
func (r *FeedRecord) Request() (AppliedRequest, bool) {
	c := cursor{b: r.Extension}
	if c.uint8() != extensionRequest {
		return AppliedRequest{}, false
	}
	request := AppliedRequest{Revision: r.Revision, Succeeded: c.uint8() != 0, ID: c.string()}
	rest := c // what follows the ID is optional, and does not invalidate it
	hash := rest.requestHash()
	if !rest.bad {
		request.Hash = hash
	}
	return request, !c.bad && request.ID != "" && len(request.ID) <= MaxRequestID
}
