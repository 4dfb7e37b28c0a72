package server

import (
	"net/http"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/internal/base/fault"
	"supercluster/registry"
)

// Conditional requests. The ETag of a record is the revision at which it changed at its home, so that If-Match is expect_revision and
// nothing else: a condition is checked inside the transaction, not before it.

// etag gives the ETag of an answer, "" for answers that are not one record.
func etag(msg proto.Message) string {
	var r interface {
		GetMeta() *pb.Meta
		GetSource() *pb.Source
	}
	switch msg := msg.(type) {
	case *pb.GetConfigResponse:
		r = msg.GetConfig()
	case *pb.PutConfigResponse:
		r = msg.GetConfig()
	case *pb.RollbackConfigResponse:
		r = msg.GetConfig()
	case *pb.GetRouteResponse:
		r = msg.GetRoute()
	case *pb.PutRouteResponse:
		r = msg.GetRoute()
	case *pb.PutServiceResponse:
		r = msg.GetService()
	case interface{ GetResource() *pb.Resource }:
		if r = registry.ResourceRecord(msg.GetResource()); r == nil {
			return ""
		}
	default:
		return ""
	}
	revision := r.GetSource().GetRevision()
	if revision == 0 {
		revision = r.GetMeta().GetModifyRevision()
	}
	if revision == 0 {
		return ""
	}
	return `"` + strconv.FormatUint(revision, 10) + `"`
}

// conditions turns If-Match and If-None-Match of a write into the fields of its request.
func conditions(req proto.Message, header http.Header) (*core.Condition, error) {
	match, noneMatch := listed(header, "If-Match"), listed(header, "If-None-Match")
	expect := core.ExpectRevision(req)
	if match == "" && noneMatch == "" || expect == nil {
		return nil, nil // If-None-Match of a read is judged on the answer
	}
	if noneMatch != "" {
		switch put := req.(type) {
		case *pb.PutConfigRequest:
			put.CreateOnly = noneMatch == "*"
		case *pb.PutResourceRequest:
			put.CreateOnly = noneMatch == "*"
		default:
			noneMatch = ""
		}
		if noneMatch != "*" {
			return nil, fault.Field("If-None-Match", "on a write, only * is supported, and only when putting a config entry or resource").
				WithHint("to update a record that you have read, send its ETag in If-Match")
		}
	}
	if match == "" {
		return nil, nil
	}
	m, err := readMatching(match)
	switch {
	case err != nil:
		return nil, err
	case *expect != 0 && !m.Holds(*expect):
		return nil, fault.Field("If-Match", "the header specifies %s, but expect_revision is %d", match, *expect)
	case *expect != 0:
		return nil, nil
	}
	m.Begin(expect)
	return m, nil
}

// unconditional rejects a condition on a write that cannot check one.
func unconditional(req proto.Message, header http.Header) error {
	for _, name := range []string{"If-Match", "If-None-Match"} {
		if listed(header, name) != "" && core.ExpectRevision(req) == nil {
			return fault.Field(name, "this write does not support conditions").WithHint("remove the header; a transaction specifies its conditions in `compare`")
		}
	}
	return nil
}

// listed gives a header that is a list, which may come in several lines.
func listed(header http.Header, name string) string { return strings.Join(header.Values(name), ",") }

// readMatching reads If-Match of a write.
func readMatching(match string) (*core.Condition, error) {
	m := &core.Condition{}
	for tag := range strings.SplitSeq(match, ",") {
		tag = strings.TrimSpace(tag)
		revision, err := strconv.ParseUint(strings.Trim(tag, `"`), 10, 64)
		switch {
		case tag == "*":
			m.Any = true
		case err == nil && revision > 0:
			m.Revisions = append(m.Revisions, revision)
		case tag != "" && !strings.Contains(tag, `"`):
			return nil, fault.Field("If-Match", "%q is not a valid ETag", tag).WithHint("send the ETag header of a get or put response unchanged")
		}
	}
	if !m.Any && len(m.Revisions) == 0 {
		return nil, fault.New(fault.Conflict, "If-Match contains no ETag issued by this API: %s", match).
			WithHint("send the ETag header of a get or put response unchanged; weak ETags (W/), which compressing proxies create, never match")
	}
	return m, nil
}

// unmatched says of a write with * to what is not there what was expected: that is no revision.
func unmatched(m *core.Condition, err error) error {
	e, ok := fault.As(status.FromGRPC(err))
	if m == nil || !m.Any || !ok || e.Kind != fault.Conflict || e.Revision != 0 {
		return err
	}
	return e.WithHint("If-Match: * requires an existing record")
}

// notModified answers 304 instead of a body that the client has already: it knows by the ETag.
type notModified struct {
	http.ResponseWriter
	noneMatch string
	decided   bool
	drop      bool
}

func (w *notModified) WriteHeader(code int) {
	if !w.decided {
		w.decided = true
		if code == http.StatusOK && etagMatches(w.noneMatch, w.Header().Get("ETag")) {
			w.drop = true
			w.Header().Del("Content-Type")
			w.Header().Del("Content-Length")
			code = http.StatusNotModified
		}
	}
	w.ResponseWriter.WriteHeader(code)
}

func (w *notModified) Write(b []byte) (int, error) {
	if !w.decided {
		w.WriteHeader(http.StatusOK)
	}
	if w.drop {
		return len(b), nil
	}
	return w.ResponseWriter.Write(b)
}

// etagMatches compares weakly, as If-None-Match does.
func etagMatches(list, tag string) bool {
	if tag == "" {
		return false
	}
	for candidate := range strings.SplitSeq(list, ",") {
		candidate = strings.TrimPrefix(strings.TrimSpace(candidate), "W/")
		if candidate == "*" || candidate == tag {
			return true
		}
	}
	return false
}
