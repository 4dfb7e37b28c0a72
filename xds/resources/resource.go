package resources

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"supercluster/registry/intention"
	"supercluster/xds/envoyconf"
)

// Type is a resource type. The types are in the order in which clients need them.
type Type uint8

// The types.
const (
	Cluster Type = iota
	Endpoint
	Listener
	Route
	VirtualHost // only in the delta protocol
	Secret
	Filter // only in the delta protocol; see SplitFilters

	Types = 7 // number of types
)

var typeURLs = [Types]string{
	"type.googleapis.com/envoy.config.cluster.v3.Cluster",
	"type.googleapis.com/envoy.config.endpoint.v3.ClusterLoadAssignment",
	"type.googleapis.com/envoy.config.listener.v3.Listener",
	"type.googleapis.com/envoy.config.route.v3.RouteConfiguration",
	"type.googleapis.com/envoy.config.route.v3.VirtualHost",
	"type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.Secret",
	"type.googleapis.com/envoy.config.core.v3.TypedExtensionConfig",
}

// URL returns the type URL.
func (t Type) URL() string { return typeURLs[t] }

// String returns the short name for users.
func (t Type) String() string {
	return [Types]string{"cluster", "endpoint", "listener", "route", "host", "secret", "filter"}[t]
}

// TypeOf returns the type with a URL.
func TypeOf(url string) (Type, bool) {
	for t, u := range typeURLs {
		if u == url {
			return Type(t), true
		}
	}
	return 0, false
}

// Resource is an encoded resource. It is immutable, since all responses share its bytes.
type Resource struct {
	Name string
	// Version is a hash of the content.
	Version uint64
	// Delta is the encoded field `resources` of a DeltaDiscoveryResponse, with tag and length: a Resource with name,
	// version and message. SotW is the encoded field `resources` of a DiscoveryResponse, which is only the message
	// and is the tail of Delta.
	Delta []byte
	SotW  []byte
	// Message is the encoded message, the tail of both.
	Message []byte
	// Expand is set instead of those three for a resource from a Template. It returns the resource with its bytes.
	Expand func() *Resource
	// Zones are the forms for the clients of some zones, if they differ.
	Zones map[string]*Resource
	// Plain is a listener that neither logs nor traces, for clients that reject it as it is; nil for the others.
	Plain *Resource
	// Secrets are the secrets that a listener or cluster names. One without a message has only its name: it is there already, or
	// does not exist.
	Secrets []*Resource
	// Marks are part of the version in Delta.
	Marks Marks
	// Missing are the features that a virtual host or listener lacks, since its dialect does not have them.
	Missing Features
	// Intentions are what the TCP ports of a sidecar's listener enforce; nil for other resources.
	Intentions *intention.Policy
	// Expires is the Unix time at which a stored certificate expires; 0 for other resources.
	Expires int64
}

// VersionText formats a version for responses.
func VersionText(version uint64) string { return string(AppendVersion(make([]byte, 0, 16), version)) }

// AppendVersion appends the VersionText.
func AppendVersion(b []byte, version uint64) []byte {
	return hex.AppendEncode(b, binary.BigEndian.AppendUint64(make([]byte, 0, 8), version))
}

// ParseVersion parses a result of VersionText.
func ParseVersion(text string) (uint64, bool) {
	v, err := strconv.ParseUint(text, 16, 64)
	return v, err == nil && len(text) == 16
}

// Both responses have the resources in field 2, and a Resource has its message in field 2 too. So one encoding serves
// both.
const (
	fieldResources       = 2
	fieldResourceVersion = 1
	fieldResourceMessage = 2
	fieldResourceName    = 3
	fieldAnyType         = 1
	fieldAnyValue        = 2
)

// Encode validates and encodes a message.
func Encode(t Type, name string, m proto.Message) (*Resource, error) {
	if err := validate(t, name, m); err != nil {
		return nil, err
	}
	return encodeValid(t, name, m)
}

func validate(t Type, name string, m proto.Message) error {
	if v, ok := m.(envoyconf.Validated); ok {
		if err := v.ValidateAll(); err != nil {
			return fmt.Errorf("%s %q: %w", t, name, err)
		}
	}
	return nil
}

func encodeValid(t Type, name string, m proto.Message) (*Resource, error) {
	value, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	if err != nil {
		return nil, fmt.Errorf("%s %q: %w", t, name, err)
	}
	return wrap(t, name, versionOf(value), value), nil
}

func versionOf(value []byte) uint64 {
	sum := sha256.Sum256(value)
	return binary.BigEndian.Uint64(sum[:])
}

// wrap adds the fields of both responses around an encoded message.
func wrap(t Type, name string, version uint64, value []byte) *Resource {
	return Rewrap(t, name, version, Marks{}, value)
}

// Rewrap returns an encoded message as a resource with the given version and marks.
func Rewrap(t Type, name string, version uint64, marks Marks, value []byte) *Resource {
	r := envelope(t, name, version, marks, len(value))
	copy(r.Message, value)
	return r
}

// envelope returns a resource whose Message has a length, for the caller to fill.
func envelope(t Type, name string, version uint64, marks Marks, length int) *Resource {
	url, text := t.URL(), marks.Text(version)
	anySize := protowire.SizeTag(fieldAnyType) + protowire.SizeBytes(len(url)) +
		protowire.SizeTag(fieldAnyValue) + protowire.SizeBytes(length)
	size := protowire.SizeTag(fieldResourceName) + protowire.SizeBytes(len(name)) +
		protowire.SizeTag(fieldResourceVersion) + protowire.SizeBytes(len(text)) +
		protowire.SizeTag(fieldResourceMessage) + protowire.SizeBytes(anySize)

	b := make([]byte, 0, protowire.SizeTag(fieldResources)+protowire.SizeBytes(size))
	b = protowire.AppendTag(b, fieldResources, protowire.BytesType)
	b = protowire.AppendVarint(b, uint64(size))
	b = appendString(b, fieldResourceName, name)
	b = appendString(b, fieldResourceVersion, text)
	tail := len(b)
	b = protowire.AppendTag(b, fieldResourceMessage, protowire.BytesType)
	b = protowire.AppendVarint(b, uint64(anySize))
	b = appendString(b, fieldAnyType, url)
	b = protowire.AppendTag(b, fieldAnyValue, protowire.BytesType)
	b = protowire.AppendVarint(b, uint64(length))
	b = b[:len(b)+length]
	return &Resource{
		Name: name, Version: version, Marks: marks, Delta: b, SotW: b[tail:len(b):len(b)], Message: b[len(b)-length : len(b) : len(b)],
	}
}

func appendString(b []byte, field protowire.Number, s string) []byte {
	b = protowire.AppendTag(b, field, protowire.BytesType)
	return protowire.AppendString(b, s)
}

// Marks are what a server has to know about a resource that a proxy has. They are a suffix of its
// version in the delta protocol, so a proxy that reconnects reports them to any server.
type Marks struct {
	// Security is a hash of the protection that a virtual host or listener enforces; 0 if it has none.
	Security uint64
	// Holds is a hash of the socket of a gateway's listener, of the name of the secret in a slot, or of the limits and transforms
	// of a virtual host. Unlike Security, a rejected change of those does not close the host.
	Holds uint64
	// Generation is part of the names of a listener's separate filters; 0 if it has none.
	Generation uint64
}

// Text formats a version with its marks.
func (m Marks) Text(version uint64) string {
	if m == (Marks{}) {
		return VersionText(version)
	}
	text := fmt.Sprintf("%016x-%016x-%016x", version, m.Security, m.Holds)
	if m.Generation != 0 {
		text += "-" + VersionText(m.Generation)
	}
	return text
}

// ParseMarks parses a result of Marks.Text. What it cannot read is 0.
func ParseMarks(text string) (version uint64, m Marks) {
	var fields [4]uint64
	for n, more := 0, true; more; n++ {
		part := text
		if more = n < len(fields)-1; more {
			part, text, more = strings.Cut(text, "-")
		}
		if v, ok := ParseVersion(part); ok {
			fields[n] = v
		}
	}
	return fields[0], Marks{Security: fields[1], Holds: fields[2], Generation: fields[3]}
}

// marked returns the resource with marks in its version.
func (r *Resource) marked(t Type, m Marks) *Resource {
	if m == (Marks{}) {
		return r
	}
	return Rewrap(t, r.Name, r.Version, m, r.Message)
}

// digest returns a hash of some parts; 0 if there are none.
func digest(parts []string) uint64 {
	if len(parts) == 0 {
		return 0
	}
	var all []byte
	for _, p := range parts {
		all = appendString(all, 1, p)
	}
	return versionOf(all) | 1
}
