package main

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"supercluster/test/testutil/procs"
)

const endpointType = "type.googleapis.com/envoy.config.endpoint.v3.ClusterLoadAssignment"

// unchangedPort is the port of every endpoint before the first change.
const unchangedPort = 9000

// xdsClient is one stream that subscribes to endpoint resources by name and acknowledges every response.
//
// The clients share the cores with the server, and decoding a million resources would take several times as long as
// serving them. So a client compares the first version of each resource with the expected bytes, and decodes only changes.
type xdsClient struct {
	id      int
	delta   bool
	want    *assignments
	applied chan<- applied
	// loaded gets the size of the responses so far, once the client has acknowledged every expected resource.
	loaded chan<- int

	has            []bool // by position in want
	missing, bytes int
}

// applied says that a client has decoded a resource with a changed port.
type applied struct {
	client int
	name   string
	port   uint32
	at     time.Time
}

func benchNode(id int) *corev3.Node {
	metadata, _ := structpb.NewStruct(map[string]any{"sc.role": "sidecar", "sc.listen": "127.0.0.1:1"})
	return &corev3.Node{Id: fmt.Sprintf("bench-%d", id), Cluster: "bench", Metadata: metadata, UserAgentName: "bench"}
}

// run opens the stream and reads until ctx ends.
func (c *xdsClient) run(ctx context.Context, address string) error {
	conns, err := procs.Dial(address, 1)
	if err != nil {
		return err
	}
	defer conns[0].Close()
	method := discoveryv3.AggregatedDiscoveryService_StreamAggregatedResources_FullMethodName
	var first proto.Message = &discoveryv3.DiscoveryRequest{Node: benchNode(c.id), TypeUrl: endpointType}
	if c.delta {
		method = discoveryv3.AggregatedDiscoveryService_DeltaAggregatedResources_FullMethodName
		first = &discoveryv3.DeltaDiscoveryRequest{Node: benchNode(c.id), TypeUrl: endpointType}
	}
	stream, err := conns[0].NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, method,
		grpc.WaitForReady(true), grpc.ForceCodecV2(xdsClientCodec{}))
	if err != nil {
		return err
	}
	c.has, c.missing = make([]bool, len(c.want.names)), len(c.want.names)
	err = stream.SendMsg(xdsRequest{first, c.want.encodedNames})
	for reported := false; err == nil; {
		response := xdsResponse{client: c}
		if err = stream.RecvMsg(&response); err != nil {
			break
		}
		err = stream.SendMsg(response.acknowledgement())
		if c.missing == 0 && !reported {
			reported = true
			c.loaded <- c.bytes
		}
	}
	return err
}

// take reads one encoded ClusterLoadAssignment.
func (c *xdsClient) take(value []byte, at time.Time) error {
	if n, ok := c.want.position[string(wireField(value, fieldClusterName))]; ok && bytes.Equal(value, c.want.encoded[n]) {
		if !c.has[n] {
			c.has[n] = true
			c.missing--
		}
		return nil
	}
	var a endpointv3.ClusterLoadAssignment
	if err := proto.Unmarshal(value, &a); err != nil {
		return err
	}
	for _, locality := range a.Endpoints {
		for _, e := range locality.LbEndpoints {
			if port := e.GetEndpoint().GetAddress().GetSocketAddress().GetPortValue(); port != unchangedPort {
				c.applied <- applied{client: c.id, name: a.ClusterName, port: port, at: at}
				return nil
			}
		}
	}
	return fmt.Errorf("resource %q is not the expected one: %v", a.ClusterName, &a)
}

// Field numbers. Those of requests and responses are the same in both protocols.
const (
	fieldRequestNames = 3
	fieldVersion      = 1
	fieldResources    = 2
	fieldNonce        = 5
	fieldResourceAny  = 2 // of the Resource message, which only the delta protocol uses
	fieldAnyValue     = 2
	fieldClusterName  = 1
)

// xdsRequest is a request without names, and its names, which are encoded once for all clients.
type xdsRequest struct {
	message proto.Message
	names   []byte
}

// xdsResponse is a response whose resources go to its client while it is read.
type xdsResponse struct {
	client         *xdsClient
	version, nonce string
}

func (r *xdsResponse) acknowledgement() xdsRequest {
	if r.client.delta {
		return xdsRequest{message: &discoveryv3.DeltaDiscoveryRequest{TypeUrl: endpointType, ResponseNonce: r.nonce}}
	}
	return xdsRequest{&discoveryv3.DiscoveryRequest{TypeUrl: endpointType, ResponseNonce: r.nonce, VersionInfo: r.version}, r.client.want.encodedNames}
}

func (r *xdsResponse) read(b []byte) error {
	now := time.Now()
	r.client.bytes += len(b)
	for len(b) > 0 {
		field, value, n := nextWireField(b)
		if n < 0 {
			return protowire.ParseError(n)
		}
		b = b[n:]
		switch field {
		case fieldVersion:
			r.version = string(value)
		case fieldNonce:
			r.nonce = string(value)
		case fieldResources:
			if r.client.delta {
				value = wireField(value, fieldResourceAny)
			}
			if err := r.client.take(wireField(value, fieldAnyValue), now); err != nil {
				return err
			}
		}
	}
	return nil
}

// nextWireField returns the first field of a message, its value if that is length-delimited, and its size, which is
// negative after an error.
func nextWireField(b []byte) (field protowire.Number, value []byte, size int) {
	field, kind, tag := protowire.ConsumeTag(b)
	switch {
	case tag < 0:
		return 0, nil, tag
	case kind == protowire.BytesType:
		value, size = protowire.ConsumeBytes(b[tag:])
	default:
		size = protowire.ConsumeFieldValue(field, kind, b[tag:])
	}
	if size < 0 {
		return 0, nil, size
	}
	return field, value, tag + size
}

// wireField returns a length-delimited field of a message, or nil.
func wireField(b []byte, want protowire.Number) []byte {
	for len(b) > 0 {
		field, value, n := nextWireField(b)
		if n < 0 || field == want {
			return value
		}
		b = b[n:]
	}
	return nil
}

// xdsClientCodec is the gRPC codec for xdsRequest and xdsResponse.
type xdsClientCodec struct{}

var responseBuffers = sync.Pool{New: func() any { return new([]byte) }}

func (xdsClientCodec) Name() string { return "proto" }

func (xdsClientCodec) Marshal(v any) (mem.BufferSlice, error) {
	r, ok := v.(xdsRequest)
	if !ok {
		return nil, fmt.Errorf("cannot encode a %T", v)
	}
	b, err := proto.Marshal(r.message)
	return mem.BufferSlice{mem.SliceBuffer(b), mem.SliceBuffer(r.names)}, err
}

func (xdsClientCodec) Unmarshal(data mem.BufferSlice, v any) error {
	r, ok := v.(*xdsResponse)
	if !ok {
		return fmt.Errorf("cannot decode a %T", v)
	}
	buf, _ := responseBuffers.Get().(*[]byte)
	defer responseBuffers.Put(buf)
	*buf = slices.Grow((*buf)[:0], data.Len())[:data.Len()]
	data.CopyTo(*buf)
	return r.read(*buf)
}
