package messagejson

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	pb "supercluster/api/gen/supercluster/v1"
)

const registration = `{"instance":{"service":"web","id":"web-1","address":"10.0.0.1","port":8080,"tags":["v1","ä"],"backup":true,` +
	`"metadata":{"a":"1","b":"2"},"checks":[{"id":"up","type":"CHECK_TYPE_TCP","interval":"1.5s"}]},"options":{"seenRevision":"10"}}`

// decodesAlike fails if Decode accepts a text and differs from protojson. It reports whether Decode accepts it.
func decodesAlike(t *testing.T, text []byte, like proto.Message) bool {
	t.Helper()
	got, want := proto.Clone(like), like.ProtoReflect().New().Interface()
	if !Decode(text, got) {
		return false
	}
	if err := protojson.Unmarshal(text, want); err != nil || !proto.Equal(got, want) {
		t.Fatalf("%T %q:\n got %v\nwant %v, %v", like, text, got, want, err)
	}
	return true
}

// mutate replaces up to two bytes of a text with a token.
func mutate(r *rand.Rand, text []byte) []byte {
	tokens := []string{
		"", " ", "\n", "\f", ",", ":", `"`, `\`, `\n`, "{", "}", "[", "]", "0", "9", "-", "+", "_", ".", "e", "=", "a", "\xff", "\x00",
		"null", "true", "4294967296", `,"port":1,`, `,"a":"",`, `{"seen_revision":1,`, `,"unknown":1,`,
	}
	at := r.IntN(len(text))
	return slices.Concat(text[:at], []byte(tokens[r.IntN(len(tokens))]), text[min(at+r.IntN(3), len(text)):])
}

func TestDecode_EqualsProtojson(t *testing.T) {
	accepted := 0
	protoregistry.GlobalTypes.RangeMessages(func(mt protoreflect.MessageType) bool {
		if mt.Descriptor().ParentFile().Package() != "supercluster.v1" {
			return true
		}
		for seed := range uint64(8) {
			r, m := rand.New(rand.NewPCG(seed, 0)), mt.New()
			fill(r, m, int(seed%4))
			text, err := protojson.MarshalOptions{UseProtoNames: seed < 4, EmitDefaultValues: seed%3 == 0, Multiline: seed == 5}.Marshal(m.Interface())
			if err == nil && decodesAlike(t, text, m.Interface()) {
				accepted++
				decodesAlike(t, mutate(r, text), m.Interface())
			}
		}
		return true
	})
	if accepted < 1000 {
		t.Errorf("only %d texts were accepted", accepted)
	}
}

func TestDecode_MutatedRequests(t *testing.T) {
	for text, m := range map[string]proto.Message{
		registration: &pb.RegisterInstanceRequest{Instance: &pb.Instance{Zone: "replaced"}},
		`{"config":{"name":"a","value":"YWI="},"create_only":false}`: &pb.PutConfigRequest{},
	} {
		if !decodesAlike(t, []byte(text), m) {
			t.Errorf("%s is left to protojson", text)
		}
		r := rand.New(rand.NewPCG(1, 0))
		for range 30_000 {
			decodesAlike(t, mutate(r, []byte(text)), m)
		}
	}
}

// proto.Equal does not distinguish nil from empty bytes, but a handler can.
func TestDecode_EmptyBytesAreNil(t *testing.T) {
	var m pb.Config
	if Decode([]byte(`{"value":""}`), &m) && m.GetValue() != nil {
		t.Error("the value is empty, but protojson and gRPC leave it nil")
	}
}

func TestDecode_BoundsTheDepth(t *testing.T) {
	s := scanner{rest: []byte(strings.Repeat("[", maxDepth+1) + strings.Repeat("]", maxDepth+1))}
	var nested func() bool
	if nested = func() bool { return s.sequence('[', ']', nested) }; nested() {
		t.Error("the text was accepted")
	}
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte(registration))
	f.Add([]byte(`{"config":{"value":"YWI="},"expect_revision":7}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		decodesAlike(t, text, &pb.RegisterInstanceRequest{})
		decodesAlike(t, text, &pb.PutConfigRequest{})
	})
}

func BenchmarkDecode(b *testing.B) {
	for name, decode := range map[string]func([]byte, proto.Message) bool{
		"ours": Decode, "protojson": func(text []byte, m proto.Message) bool { return protojson.Unmarshal(text, m) == nil },
	} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for text := []byte(registration); b.Loop(); {
				if !decode(text, &pb.RegisterInstanceRequest{}) {
					b.Fatal("rejected")
				}
			}
		})
	}
}
