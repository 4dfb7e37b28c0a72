package content

import (
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"supercluster/proxy/internal/message"
)

// respond evaluates the conditions and the range of a request. If the response has a Source, it owns the file.
func (s *site) respond(r *message.Request, f *file) *message.Response {
	size, seconds := f.info.Size(), f.info.ModTime().Unix()
	etag := `"` + strconv.FormatInt(seconds, 16) + "-" + strconv.FormatInt(size, 16) + `"`
	modified := f.info.ModTime().UTC().Format(http.TimeFormat)
	res := &message.Response{Status: http.StatusOK, Header: make(message.Header, 0, 2*message.SpareFields), Length: size, Local: true}
	res.Header.Add("etag", etag)
	res.Header.Add("last-modified", modified)
	first, last, partial := byteRange(r.Header, size, etag, modified)
	switch {
	case !reads(r):
		return notAllowed(r)
	case changed(r.Header, etag, seconds):
		return r.Reply(http.StatusPreconditionFailed, "")
	case unchanged(r.Header, etag, modified):
		res.Status, res.Length = http.StatusNotModified, message.UnknownLength
		return res
	case partial && first > last:
		return replyWith(r, http.StatusRequestedRangeNotSatisfiable, "", "content-range", fmt.Sprintf("bytes */%d", size))
	case partial:
		res.Status, res.Length = http.StatusPartialContent, last-first+1
		res.Header.Add("content-range", fmt.Sprintf("bytes %d-%d/%d", first, last, size))
	}
	res.Header.Add("content-type", s.contentType(f.name))
	res.Header.Add("accept-ranges", "bytes")
	s.disk.stream(r, res, f, first)
	return res
}

// changed reports whether a request requires another version than the current one.
func changed(h message.Header, etag string, modified int64) bool {
	if tags, found := h.Lookup("if-match"); found {
		return !listsTag(tags, etag)
	}
	if date, found := h.Lookup("if-unmodified-since"); found {
		since, err := http.ParseTime(date)
		return err == nil && since.Unix() < modified
	}
	return false
}

// unchanged reports whether the client already has a version. A file that is replaced by an older one has
// changed too, so the dates must be equal.
func unchanged(h message.Header, etag, modified string) bool {
	if tags, found := h.Lookup("if-none-match"); found {
		return listsTag(tags, etag)
	}
	return modified != "" && h.Get("if-modified-since") == modified
}

// listsTag reports whether a header names an entity tag. Compression makes tags weak, so weakness is ignored.
func listsTag(list, etag string) bool {
	want, _, quoted := cutQuoted(etag)
	for tag, rest, found := cutQuoted(list); found && quoted; tag, rest, found = cutQuoted(rest) {
		if tag == want {
			return true
		}
	}
	return list == "*"
}

func cutQuoted(text string) (quoted, rest string, found bool) {
	_, rest, _ = strings.Cut(text, `"`)
	return strings.Cut(rest, `"`)
}

// byteRange returns the single range that a request asks for. first exceeds last if it does not exist.
func byteRange(h message.Header, size int64, etag, modified string) (first, last int64, partial bool) {
	value, _ := h.Lookup("range")
	unit, span, _ := strings.Cut(value, "=")
	from, to, found := strings.Cut(strings.TrimLeft(span, " "), "-")
	condition, conditional := h.Lookup("if-range")
	if !found || !strings.EqualFold(unit, "bytes") || size == 0 || conditional && condition != etag && condition != modified {
		return 0, 0, false
	}
	first, hasFirst := wholeNumber(from)
	last, hasLast := wholeNumber(to)
	switch {
	case hasFirst && hasLast:
		return first, min(last, size-1), true
	case hasFirst && to == "":
		return first, size - 1, true
	case hasLast && from == "":
		return max(0, size-last), size - 1, true
	}
	return 0, 0, false
}

const digits = "0123456789"

// wholeNumber parses decimal digits. A number that is too large becomes the largest one.
func wholeNumber(text string) (int64, bool) {
	if text == "" || strings.TrimLeft(text, digits) != "" {
		return 0, false
	}
	n, err := strconv.ParseInt(text, 10, 64)
	return n, err == nil || errors.Is(err, strconv.ErrRange)
}
