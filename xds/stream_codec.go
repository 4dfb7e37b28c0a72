package xds

import (
	"fmt"
	"unicode/utf8"

	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
	pbproto "google.golang.org/protobuf/proto"

	"supercluster/xds/figures"
)

// codec is gRPC's protobuf codec, except for the messages of this package and of figures: responses are sent as their
// pre-encoded bytes, and requests are decoded without the parts that are not needed. gRPC has no codec per service,
// so it is set for the whole server, where it does not affect other messages.
type codec struct{ proto encoding.CodecV2 }

func newCodec() codec { return codec{proto: encoding.GetCodecV2(proto.Name)} }

// Codec returns the codec of ServerOptions, for servers that wrap it in their own.
func Codec() encoding.CodecV2 { return newCodec() }

// Name returns the name of the protobuf codec, since the bytes on the wire are protobuf.
func (c codec) Name() string { return proto.Name }

// Marshal encodes a message. The bytes of a response are shared between streams and never returned to a pool.
func (c codec) Marshal(v any) (mem.BufferSlice, error) {
	if r, ok := v.(*response); ok {
		return r.data, nil
	}
	return c.proto.Marshal(v)
}

// Unmarshal decodes a message.
func (c codec) Unmarshal(data mem.BufferSlice, v any) error {
	switch r := v.(type) {
	case *sotwRequest:
		return r.read(data)
	case *deltaRequest:
		return r.read(data)
	case *figures.Report:
		r.Hold(data)
		return nil
	default:
		return c.proto.Unmarshal(data, v)
	}
}

// response is a response as it is sent: the stream's own header, then resources that all streams share.
type response struct {
	data  mem.BufferSlice
	bytes int
}

// deltaRequest is a request of the delta protocol. A request with more than limit bytes is not decoded but sets
// tooLarge, so that the stream ends with a helpful error instead of one of the codec.
type deltaRequest struct {
	discoveryv3.DeltaDiscoveryRequest
	limit    int
	tooLarge bool
}

func (r *deltaRequest) read(data mem.BufferSlice) error {
	if r.tooLarge = data.Len() > r.limit; r.tooLarge {
		return nil
	}
	buf := data.MaterializeToBuffer(mem.DefaultBufferPool())
	defer buf.Free()
	b := buf.ReadOnlyData()
	r.ResourceNamesSubscribe = make([]string, 0, countField(b, deltaSubscribe)) // growing it would allocate three times as much
	if count := countField(b, deltaVersions); count > 0 {
		r.InitialResourceVersions = make(map[string]string, min(count, len(b)/shortestVersion))
		return r.decodeWithVersions(b)
	}
	return r.merge(b)
}

// The fields resource_names_subscribe and initial_resource_versions of a DeltaDiscoveryRequest.
const deltaSubscribe, deltaVersions = 3, 5

// shortestVersion is the size of an entry of deltaVersions that has a version of this server. It bounds the room that a
// request can reserve with empty entries.
const shortestVersion = 25

func (r *deltaRequest) merge(b []byte) error {
	return pbproto.UnmarshalOptions{Merge: true}.Unmarshal(b, &r.DeltaDiscoveryRequest)
}

// decodeWithVersions decodes the versions that a reconnecting client lists, since protobuf decodes maps by reflection.
// It leaves all other fields, unusual entries and errors to protobuf.
func (r *deltaRequest) decodeWithVersions(b []byte) error {
	from := 0
	for at := 0; at < len(b); {
		field, kind, size := protowire.ConsumeField(b[at:])
		if size < 0 {
			break
		}
		start := at
		if at += size; field != deltaVersions || kind != protowire.BytesType {
			continue
		}
		name, version, ok := versionEntry(b[start:at])
		if !ok {
			continue
		}
		if from < start {
			if err := r.merge(b[from:start]); err != nil {
				return err
			}
		}
		r.InitialResourceVersions[string(name)], from = string(version), at
	}
	return r.merge(b[from:])
}

// versionEntry parses a field of deltaVersions, if it has exactly a key and then a value.
func versionEntry(b []byte) (name, version []byte, ok bool) {
	next := func(b []byte, field protowire.Number) (value, rest []byte, ok bool) {
		if len(b) == 0 || uint64(b[0]) != protowire.EncodeTag(field, protowire.BytesType) {
			return nil, nil, false
		}
		value, n := protowire.ConsumeBytes(b[1:])
		if n < 0 {
			return nil, nil, false
		}
		return value, b[1+n:], true
	}
	entry, _, _ := next(b, deltaVersions)
	name, entry, _ = next(entry, 1)
	version, entry, ok = next(entry, 2)
	return name, version, ok && len(entry) == 0 && utf8.Valid(name) && utf8.Valid(version)
}

// countField returns how often a field occurs in a message, up to the first error.
func countField(b []byte, want protowire.Number) (count int) {
	for len(b) > 0 {
		field, _, n := protowire.ConsumeField(b)
		if n < 0 {
			break
		}
		if b = b[n:]; field == want {
			count++
		}
	}
	return count
}

func errWireType(field int) error {
	return fmt.Errorf("discovery request: field %d has the wrong wire type", field)
}
