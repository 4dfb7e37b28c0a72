package server

import (
	"context"
	"slices"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
)

// historyRequest is a request for the versions of a record.
type historyRequest interface {
	GetLimit() uint32
	GetRead() *pb.ReadOptions
	GetPageSize() uint32
	GetPageToken() string
}

// history is the versions of a record from the beginning of a page on, newest first. The token of a
// page holds this region's revision of the version before it.
type history struct {
	reading  *core.Reading
	header   *pb.ReadHeader
	versions []record.Record
	page     page
	// paged is false for clients that did not ask for pages, and would not see that one ends early.
	paged bool
}

func (s *Server) history(ctx context.Context, ref registry.Ref, req historyRequest) (h history, err error) {
	if h.page, err = pageOf(req.GetPageSize(), req.GetPageToken(), "history", ref.Kind.Name(), ref.Tenant, ref.Namespace, ref.Name); err != nil {
		return h, err
	}
	h.paged = req.GetPageSize() > 0 || req.GetPageToken() != ""
	limit, read := int(req.GetLimit()), int(req.GetLimit())
	if h.page.revision > 0 {
		read = 0
	}
	h.reading, h.header, h.versions, err = s.core.Records.Versions(ctx, core.CallFrom(ctx).Caller, ref, read, req.GetRead())
	if h.page.revision > 0 {
		h.versions = slices.DeleteFunc(h.versions, func(v record.Record) bool { return v.ModifyRevision >= h.page.revision })
	}
	if limit > 0 {
		h.versions = h.versions[:min(limit, len(h.versions))]
	}
	return h, err
}

// endsBefore returns the token of the next page if the version at an index does not belong on this
// one. left is the room in bytes that would remain after it.
func (h *history) endsBefore(i, left int) string {
	if !h.paged || i == 0 || i < h.page.size && left >= 0 {
		return ""
	}
	return h.page.next(h.versions[i-1].ModifyRevision, "")
}
