package rules

import (
	"bytes"
	"regexp"
	"strings"
	"unicode/utf8"
)

// Format is how the body of a request is parsed.
type Format string

// The formats of bodies. Text is inspected like a form; Binary is not split into values.
const (
	Form      Format = "form"
	Multipart Format = "multipart"
	JSON      Format = "json"
	XML       Format = "xml"
	Text      Format = "text"
	Binary    Format = "binary"
)

// Transaction variables that the engine sets for the directives.
const (
	// VarFormat is the Format of the body.
	VarFormat = "body_format"
	// VarSuffixType is the request's media type if its suffix allows it, or else empty.
	VarSuffixType = "suffix_type"
	// VarDecodedBody is the body without the escapes of its format, if it has any.
	VarDecodedBody = "decoded_body"
	// JSONPrefix begins the argument name of a JSON value.
	JSONPrefix = "json."
	// XMLPrefix and the name of an element or attribute form the variable with its values.
	XMLPrefix = "xml."
)

// CopyNamesAction is an action that the engine provides. For each argument whose name begins with
// JSONPrefix, it sets the transaction variable of that name to the name without the prefix.
const CopyNamesAction = "copyjsonnames"

var (
	suffixType = regexp.MustCompile(`^application/[a-z0-9_.+-]+\+(?:json|xml)$`)
	textType   = regexp.MustCompile(`^$|^text/|^multipart/|^application/(?:graphql|x-ndjson)|yaml$`)
	binaryType = regexp.MustCompile(`^(?:image|audio|video|font)/|[/+.-](?:octet-stream|pdf|g?zip|zstd|tar|wasm|cbor|protobuf|msgpack)$`)
)

// mediaType returns a content type in lower case and without parameters.
func mediaType(contentType string) string {
	contentType = strings.TrimSpace(contentType)
	if end := strings.IndexAny(contentType, ";, \t"); end >= 0 {
		contentType = contentType[:end]
	}
	return strings.ToLower(contentType)
}

// SuffixType returns the media type if it is an application type based on JSON or XML (RFC 6839).
// Those are allowed without being listed.
func SuffixType(contentType string) string { return suffixType.FindString(mediaType(contentType)) }

// FormatOf returns the format of a body. The content decides only if the type is unknown.
func FormatOf(contentType string, body []byte) Format {
	media := mediaType(contentType)
	syntax := media[strings.LastIndexAny(media, "/+")+1:]
	switch {
	case strings.HasPrefix(media, "application/x-www-form-urlencoded"):
		return Form
	case strings.HasPrefix(media, "multipart/form-data"):
		return Multipart
	case syntax == "json":
		return JSON
	case syntax == "xml":
		return XML
	case textType.MatchString(media):
		return Text
	case binaryType.MatchString(media) || !utf8.Valid(body) || bytes.IndexByte(body, 0) >= 0:
		return Binary
	}
	return Text
}
