package xds

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"

	"supercluster/test/testutil/testxds"
	"supercluster/xds/ir"
)

// resumingRequest returns an encoded request that lists the versions of some resources.
func resumingRequest(t testing.TB, count int) []byte {
	req := &discoveryv3.DeltaDiscoveryRequest{TypeUrl: "type", ResponseNonce: "1", InitialResourceVersions: map[string]string{}}
	for n := range count {
		req.InitialResourceVersions[fmt.Sprintf("service-%05d", n)] = fmt.Sprintf("%016x", n)
	}
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(req)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func checkDeltaDecoding(t *testing.T, b []byte) {
	got, want := &deltaRequest{limit: len(b)}, &discoveryv3.DeltaDiscoveryRequest{}
	err, wantErr := got.read(mem.BufferSlice{mem.SliceBuffer(b)}), proto.Unmarshal(b, want)
	if (err == nil) != (wantErr == nil) || err == nil && !proto.Equal(&got.DeltaDiscoveryRequest, want) {
		t.Fatalf("%x is decoded as %v, %v; want %v, %v", b, &got.DeltaDiscoveryRequest, err, want, wantErr)
	}
}

func TestDeltaRequest_DecodesVersionsLikeTheLibrary(t *testing.T) {
	entry := func(parts ...[]byte) []byte { return appendField(nil, deltaVersions, string(slices.Concat(parts...))) }
	key, one, two := appendField(nil, 1, "a"), appendField(nil, 2, "1"), appendField(nil, 2, "2")
	self, _ := proto.Marshal(&discoveryv3.DeltaDiscoveryRequest{Node: testxds.Node(ir.RoleSidecar), ResourceNamesSubscribe: []string{"a"}})
	parts := [][]byte{
		self, resumingRequest(t, 3), entry(key, one), entry(two, key), entry(key), entry(one), entry(), entry(key, one, two),
		entry(key, appendField(nil, 2, "\xff")), entry(appendField(nil, 1, "\xff"), one),
		{deltaVersions << 3, 1},
	}
	random := rand.New(rand.NewPCG(7, 42))
	for range 5000 {
		var b []byte
		for range 1 + random.IntN(4) {
			b = append(b, parts[random.IntN(len(parts))]...)
		}
		checkDeltaDecoding(t, b)
		checkDeltaDecoding(t, b[:random.IntN(len(b))])
		b[random.IntN(len(b))] = byte(random.Uint32())
		checkDeltaDecoding(t, b)
	}
}

func FuzzDeltaRequestVersions(f *testing.F) {
	f.Add(resumingRequest(f, 3))
	f.Fuzz(checkDeltaDecoding)
}

func BenchmarkResumingRequest(b *testing.B) {
	data := resumingRequest(b, 23)
	for b.Loop() {
		if err := (&deltaRequest{limit: len(data)}).read(mem.BufferSlice{mem.SliceBuffer(data)}); err != nil {
			b.Fatal(err)
		}
	}
}
