package valid

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"supercluster/internal/base/fault"
)

// Length limits in bytes, and limits on the number of tags and metadata pairs.
const (
	MaxLabel      = 63
	MaxInstanceID = 128
	MaxConfigName = 512
	MaxTag        = 4096
	MaxHost       = 253
	MaxPath       = 1024

	maxTags          = 256
	maxTagBytes      = 64 << 10
	maxMetadata      = 64
	maxMetadataKey   = 128
	maxMetadataValue = 4096
)

// reserved lists the words that have a meaning in the registry's DNS names. No namespace or service
// can use them as its name.
var reserved = [...]string{"global", "ns", "service"}

// Label checks that s is a DNS label: lowercase letters, digits and inner hyphens. Tenants,
// namespaces, services, routes and regions are named by labels.
func Label(field, s string) error {
	if s == "" {
		return fault.Field(field, "is empty")
	}
	if err := Text(field, s, MaxLabel); err != nil {
		return err
	}
	if IsLabel(s) {
		return nil
	}
	err := fault.Field(field, "%s is not a valid DNS label", Quote(s))
	if lower := strings.ToLower(s); lower != s && IsLabel(lower) {
		return err.WithHint("uppercase letters are not allowed: use %q", lower)
	}
	return err.WithHint("use at most %d lowercase letters, digits and hyphens, starting and ending with a letter or digit", MaxLabel)
}

// IsLabel reports whether s is a DNS label.
func IsLabel(s string) bool {
	for i := range len(s) {
		switch c := s[i]; {
		case 'a' <= c && c <= 'z', '0' <= c && c <= '9':
		case c == '-' && i > 0 && i < len(s)-1:
		default:
			return false
		}
	}
	return s != "" && len(s) <= MaxLabel
}

// UnreservedLabel is like Label, but also rejects the words that are reserved in DNS names.
func UnreservedLabel(field, s string) error {
	if err := Label(field, s); err != nil {
		return err
	}
	if slices.Contains(reserved[:], s) {
		return fault.Field(field, "%q is reserved for use in DNS names", s).
			WithHint("the reserved words are global, ns and service")
	}
	return nil
}

// InstanceID checks the id of an instance or node. An id must be usable in URLs, DNS names and file
// names without escaping.
func InstanceID(field, s string) error {
	if s == "" {
		return fault.Field(field, "is empty")
	}
	if err := Text(field, s, MaxInstanceID); err != nil {
		return err
	}
	for i := range len(s) {
		if !isIDByte(s[i]) {
			return fault.Field(field, "%s contains %s", Quote(s), strconv.Quote(s[i:i+runeLen(s[i:])])).
				WithHint("use letters, digits and - . _ : @ + ~")
		}
	}
	if s == "." || strings.Contains(s, "..") {
		return fault.Field(field, "%s is not a valid id: it cannot be `.` or contain `..`", Quote(s))
	}
	return nil
}

func isIDByte(c byte) bool {
	switch {
	case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9':
		return true
	default:
		return strings.IndexByte("-._:@+~", c) >= 0
	}
}

func runeLen(s string) int {
	_, n := utf8.DecodeRuneInString(s)
	return n
}

// ConfigName checks the name of a config entry: segments separated by `/`, none of which is empty,
// `.` or `..`.
func ConfigName(field, s string) error {
	if s == "" {
		return fault.Field(field, "is empty")
	}
	if err := Line(field, s, MaxConfigName); err != nil {
		return err
	}
	for segment := range strings.SplitSeq(s, "/") {
		switch segment {
		case "":
			return fault.Field(field, "%s has an empty segment", Quote(s)).
				WithHint("remove any leading, trailing or repeated `/`")
		case ".", "..":
			return fault.Field(field, "%s must not contain the segment %q", Quote(s), segment)
		}
	}
	return nil
}

// Zone checks the name of a zone: printable characters other than spaces and slashes.
func Zone(field, s string) error {
	if err := Line(field, s, MaxLabel); err != nil {
		return err
	}
	if strings.ContainsFunc(s, unicode.IsSpace) || strings.ContainsRune(s, '/') {
		return fault.Field(field, "%s contains a space or a slash", Quote(s))
	}
	return nil
}

// Tags checks the tags of an instance and returns them sorted, without duplicates.
func Tags(field string, in []string) ([]string, error) {
	if len(in) > maxTags {
		return nil, fault.Field(field, "has %d tags, the limit is %d", len(in), maxTags)
	}
	total := 0
	for i, tag := range in {
		total += len(tag)
		at := Indexed(field, i)
		if tag == "" {
			return nil, fault.Field(at, "is empty")
		}
		if err := Line(at, tag, MaxTag); err != nil {
			return nil, err
		}
	}
	if total > maxTagBytes {
		return nil, fault.Field(field, "has %d bytes in total, the limit is %d", total, maxTagBytes)
	}
	sorted := slices.Sorted(slices.Values(in))
	return slices.Compact(sorted), nil
}

// Metadata checks the number and the lengths of user-defined key-value pairs.
func Metadata(field string, in map[string]string) error {
	if len(in) > maxMetadata {
		return fault.Field(field, "has %d pairs, the limit is %d", len(in), maxMetadata)
	}
	for _, key := range slices.Sorted(maps.Keys(in)) {
		if key == "" {
			return fault.Field(field, "has an empty key")
		}
		if err := Line(field, key, maxMetadataKey); err != nil {
			return err
		}
		if err := Text(field+"["+key+"]", in[key], maxMetadataValue); err != nil {
			return err
		}
	}
	return nil
}

// OptionalLabel is like Label, but accepts the empty string.
func OptionalLabel(field, s string) error {
	if s == "" {
		return nil
	}
	return Label(field, s)
}

// Labels checks that every element of a repeated field is a DNS label.
func Labels(field string, names []string) error {
	for n, name := range names {
		if err := Label(Indexed(field, n), name); err != nil {
			return err
		}
	}
	return nil
}
