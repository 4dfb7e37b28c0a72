package engine

import (
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"io"
	"slices"
	"strings"

	"supercluster/waf/rules"
)

// plain returns a request with its body as the service reads it, or why that cannot be looked at.
func (e *Engine) plain(r *Request) (*Request, *Verdict) {
	out, encoding := *r, ""
	out.Headers = slices.DeleteFunc(slices.Clone(r.Headers), func(h [2]string) bool {
		is := len(r.Body) > 0 && strings.EqualFold(h[0], "content-encoding")
		if is {
			encoding += strings.ToLower(h[1]) + ","
		}
		return is
	})
	var from io.Reader
	var err error
	switch encoding {
	case "", "identity,":
	case "gzip,":
		from, err = gzip.NewReader(bytes.NewReader(r.Body))
	case "deflate,":
		from, err = zlib.NewReader(bytes.NewReader(r.Body))
	default:
		return nil, e.unread(415, rules.NotDecoded, "the body uses an encoding other than gzip or deflate")
	}
	if err == nil && from != nil {
		out.Body, err = io.ReadAll(io.LimitReader(from, int64(e.body)+1))
	}
	switch {
	case max(len(r.Body), len(out.Body)) > e.body: // the proxy may have cut it between two gzip members
		return nil, e.unread(413, rules.TooLarge, "the body is larger than max_body")
	case err != nil:
		return nil, e.unread(400, rules.NotDecoded, "the body cannot be decompressed")
	}
	return &out, nil
}

// unread is the verdict on a request in which an attack could hide.
func (e *Engine) unread(status, rule int, why string) *Verdict {
	v := &Verdict{Suspect: true, Matches: []Match{{Rule: rule, Message: why, Where: "REQUEST_BODY"}}}
	if !e.detects {
		v.Refused, v.Status = true, status
	}
	return v
}
