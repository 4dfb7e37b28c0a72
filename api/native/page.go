package native

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"hash/fnv"
	"slices"

	"google.golang.org/protobuf/proto"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// Pages. A token says which list it continues, at which revision, and after which name. It is opaque to clients
// and worth nothing to others: it grants no access, and a changed one only makes another valid page or an error.
const (
	defaultPage  = 500
	tokenVersion = 1
)

// maxAnswer bounds the bytes of one answer below what gRPC clients take by default (4 MiB). A page that reaches it
// ends early; the next one goes on.
const maxAnswer = 3 << 20

// page is where a list continues.
type page struct {
	size     int
	revision uint64 // 0: the first page
	last     string // name of the last record of the page before
	list     uint64 // which list: a hash of what the request selects
}

// pageOf reads the paging fields of a request. selects is everything that decides which list this is.
func pageOf(size uint32, token string, selects ...string) (page, error) {
	h := fnv.New64a()
	for _, s := range selects {
		var n [4]byte
		binary.BigEndian.PutUint32(n[:], uint32(len(s)))
		h.Write(n[:])
		h.Write([]byte(s))
	}
	p := page{size: int(size), list: h.Sum64()}
	if p.size == 0 {
		p.size = defaultPage
	}
	if token == "" {
		return p, nil
	}
	raw, err := base64.RawURLEncoding.DecodeString(token)
	if err != nil || len(raw) < core.PageTokenHeader || raw[0] != tokenVersion {
		return p, badToken("the token was not issued by this server")
	}
	if binary.BigEndian.Uint64(raw[1:]) != p.list {
		return p, badToken("the token belongs to a request with different names or filters")
	}
	p.revision, p.last = binary.BigEndian.Uint64(raw[9:]), string(raw[core.PageTokenHeader:])
	return p, nil
}

func badToken(why string) error {
	return fault.Field("page_token", "%s", why).WithHint("repeat the same request with next_page_token from the previous response")
}

// next makes the token of the page after this one.
func (p page) next(revision uint64, last string) string {
	raw := make([]byte, 0, core.PageTokenHeader+len(last))
	raw = append(raw, tokenVersion)
	raw = binary.BigEndian.AppendUint64(raw, p.list)
	raw = binary.BigEndian.AppendUint64(raw, revision)
	raw = append(raw, last...)
	return base64.RawURLEncoding.EncodeToString(raw)
}

// listing gives the records of a page.
func (p page) listing(ref registry.Ref) core.Listing {
	return core.Listing{Ref: ref, Revision: p.revision, After: p.last, Limit: p.size, MaxBytes: maxAnswer}
}

// after makes the token of the page after one that was read, "" at the end.
func (p page) after(h *pb.ReadHeader, res *record.RangeResult) string {
	if !res.More || len(res.Records) == 0 {
		return ""
	}
	return p.next(h.GetRevision(), res.Records[len(res.Records)-1].Key.Name)
}

// collect fills a page from a sequence in name order and gives the token of the next page, "" at the end.
func collect[In any, Out proto.Message](p page, revision uint64, seq func(func(In) bool), name func(In) string, convert func(In) Out) (out []Out, token string) {
	last, left := "", maxAnswer
	for in := range seq {
		n := name(in)
		if n <= p.last {
			continue
		}
		if len(out) == p.size || left <= 0 {
			return out, p.next(revision, last)
		}
		o := convert(in)
		out, last, left = append(out, o), n, left-proto.Size(o)
	}
	return out, ""
}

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
	versions []registry.Version
	page     page
	// paged is false for clients that did not ask for pages, and would not see that one ends early.
	paged bool
}

func (api *API) history(ctx context.Context, ref registry.Ref, req historyRequest) (h history, err error) {
	if h.page, err = pageOf(req.GetPageSize(), req.GetPageToken(), "history", ref.Kind.Name(), ref.Tenant, ref.Namespace, ref.Name); err != nil {
		return h, err
	}
	h.paged = req.GetPageSize() > 0 || req.GetPageToken() != ""
	limit, read := int(req.GetLimit()), int(req.GetLimit())
	if h.page.revision > 0 {
		read = 0
	}
	h.reading, h.header, h.versions, err = api.core.Records.Versions(ctx, core.CallFrom(ctx).Caller, ref, read, req.GetRead())
	if h.page.revision > 0 {
		h.versions = slices.DeleteFunc(h.versions, func(v registry.Version) bool { return v.ModifyRevision >= h.page.revision })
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
