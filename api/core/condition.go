package core

import (
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// Condition is what a write may ask of the record that it changes: to be at one of some revisions, or at any. A request can name one revision
// only, so that one is tried, and when the home answers with another one that holds, that. So each write is judged inside its transaction.
type Condition struct {
	Revisions []uint64
	Any       bool
	expect    *uint64 // of the request
	tries     int
}

// Holds reports whether a record at a revision may be written.
func (c *Condition) Holds(revision uint64) bool {
	return revision > 0 && (c.Any || slices.Contains(c.Revisions, revision))
}

// Begin puts the revision to begin with into a request: the newest one. Where any will do the answer tells which it is.
func (c *Condition) Begin(expect *uint64) {
	if c.expect = expect; c.Any {
		*expect = 1
		return
	}
	*expect = slices.Max(c.Revisions)
}

// Again reports whether a write that failed is to be made with another revision, which is in the request then. Nil: there was no
// condition.
func (c *Condition) Again(err error) bool {
	if c == nil || c.tries == conflictRetries {
		return false
	}
	e, ok := fault.As(err)
	if !ok || e.Kind != fault.Conflict || e.Revision == *c.expect || !c.Holds(e.Revision) {
		return false
	}
	c.tries++
	*c.expect = e.Revision
	return true
}

// ExpectRevision gives the expect_revision of a write, nil for other requests.
func ExpectRevision(req proto.Message) *uint64 {
	switch req := req.(type) {
	case *pb.PutConfigRequest:
		return &req.ExpectRevision
	case *pb.DeleteConfigRequest:
		return &req.ExpectRevision
	case *pb.RollbackConfigRequest:
		return &req.ExpectRevision
	case *pb.PutRouteRequest:
		return &req.ExpectRevision
	case *pb.DeleteRouteRequest:
		return &req.ExpectRevision
	case *pb.PutServiceRequest:
		return &req.ExpectRevision
	case *pb.PutResourceRequest:
		return &req.ExpectRevision
	case *pb.DeleteResourceRequest:
		return &req.ExpectRevision
	case *pb.RollbackResourceRequest:
		return &req.ExpectRevision
	case *pb.DeleteServiceRequest:
		return &req.ExpectRevision
	default:
		return nil
	}
}
