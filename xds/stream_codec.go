package xds

import (
	"fmt"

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
	return pbproto.UnmarshalOptions{Merge: true}.Unmarshal(b, &r.DeltaDiscoveryRequest)
}

// deltaSubscribe is the field resource_names_subscribe of a DeltaDiscoveryRequest.
const deltaSubscribe = 3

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
