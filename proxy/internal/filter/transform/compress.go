package transform

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/proxy/internal/filter"
	"supercluster/proxy/internal/message"
)

const defaultMinSize = 1024

var defaultTypes = []string{
	"text/*", "*/*+json", "*/*+xml", "application/json", "application/x-json", "application/x-ndjson", "application/xml",
	"application/javascript", "application/x-javascript", "application/ecmascript",
}

// compression chooses the coding of a response, as xds/httpfilters/transform_compress.lua does.
type compression struct {
	with    []*coding
	types   []string
	minSize int64
}

// Compress builds the filter that compresses responses.
func Compress(p *pb.BuiltinPolicies, _ *filter.Scope) (filter.Filter, error) {
	m := p.GetTransform().GetCompress()
	if len(m.GetWith()) == 0 {
		return nil, nil
	}
	c := &compression{types: defaultTypes, minSize: defaultMinSize}
	for _, kind := range m.GetWith() {
		if codings[kind] == nil {
			return nil, fmt.Errorf("the built-in proxy does not support the compression %v", kind)
		}
		c.with = append(c.with, codings[kind])
	}
	if slices.Contains(m.GetWith(), pb.Compression_COMPRESSION_GZIP) {
		c.with = append(c.with, statelessGzip)
	}
	if len(m.GetTypes()) > 0 {
		c.types = m.GetTypes()
	}
	if m.MinSize != nil {
		c.minSize = max(1, int64(m.GetMinSize()))
	}
	return c.serve, nil
}

func (c *compression) serve(r *message.Request, next filter.Next) *message.Response {
	offered, _ := r.Header.Lookup("accept-encoding") // later filters may change it
	res := next(r)
	if !c.varies(res) {
		return res
	}
	if vary, found := res.Header.Lookup("vary"); !found {
		res.Header.Add("vary", "Accept-Encoding")
	} else if !message.HasToken(vary, "accept-encoding") {
		res.Header.Set("vary", vary+", Accept-Encoding")
	}
	if isExcerpt(res) || !c.encode(res, offered) {
		return res
	}
	removeDigests(&res.Header)
	res.Header.Del("accept-ranges")
	if etag := res.Header.Get("etag"); etag != "" && !strings.HasPrefix(etag, "W/") && !strings.HasPrefix(etag, "w/") {
		res.Header.Set("etag", "W/"+etag)
	}
	return res
}

// encode applies the first coding that is acceptable and available, and reports whether there is one.
func (c *compression) encode(res *message.Response, offered string) bool {
	for _, with := range c.with {
		if (with.streams || res.Length >= 0) && accepts(offered, with.name) && (res.Body == nil || with.encode(res)) {
			return true
		}
	}
	return false
}

// isExcerpt reports whether a response refers to content that it does not contain in full.
func isExcerpt(res *message.Response) bool {
	return res.Status == http.StatusPartialContent || res.Status == http.StatusNotModified
}

// varies reports whether some clients receive the content of a response compressed.
func (c *compression) varies(res *message.Response) bool {
	_, encoded := res.Header.Lookup("content-encoding")
	control, _ := res.Header.Lookup("cache-control")
	if encoded || message.HasToken(control, "no-transform") || res.Status < http.StatusOK || res.Status == http.StatusNoContent {
		return false
	}
	kind := mediaType(res.Header)
	if kind == "" {
		return res.Status == http.StatusNotModified // its Vary replaces the stored one
	}
	return (isExcerpt(res) || res.Length < 0 || res.Length >= c.minSize) && c.lists(kind)
}

func (c *compression) lists(kind string) bool {
	main, sub, _ := strings.Cut(kind, "/")
	return sub != "" && !isGRPC(kind) && slices.ContainsFunc(c.types, func(pattern string) bool {
		m, s, _ := strings.Cut(pattern, "/")
		return (m == main || m == "*") && (s == sub || s == "*" || strings.HasPrefix(s, "*+") && strings.HasSuffix(sub, s[1:]))
	})
}

// accepts reports whether an Accept-Encoding header allows a coding.
func accepts(offered, coding string) bool {
	named, allowed := false, false
	for item := range strings.SplitSeq(offered, ",") {
		name, parameter, _ := strings.Cut(item, ";")
		if name = strings.TrimSpace(name); strings.EqualFold(name, coding) {
			named = true
		} else if name != "*" || named {
			continue
		}
		allowed = true
		if key, value, _ := strings.Cut(parameter, "="); strings.EqualFold(strings.TrimSpace(key), "q") {
			weight, _ := strconv.ParseFloat(strings.TrimSpace(value), 64)
			allowed = weight > 0
		}
	}
	return allowed
}
