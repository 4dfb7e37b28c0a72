package messagejson

import (
	"bytes"
	"encoding/json"
	"math/rand/v2"
	"reflect"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
)

func TestAppend_EqualsProtojson(t *testing.T) {
	types := 0
	protoregistry.GlobalTypes.RangeMessages(func(mt protoreflect.MessageType) bool {
		if mt.Descriptor().ParentFile().Package() != "supercluster.v1" {
			return true
		}
		types++
		compare(t, mt.Zero().Interface())
		for seed := range uint64(8) {
			m := mt.New()
			fill(rand.New(rand.NewPCG(seed, 0)), m, int(seed%4))
			compare(t, m.Interface())
		}
		return true
	})
	if types < 100 {
		t.Errorf("found only %d types", types)
	}
	compare(t, &pb.Instance{Tags: []string{"\xff"}})
	compare(t, &pb.Instance{Checks: []*pb.Check{nil}})
	for _, seconds := range []int64{-1, 0, 1000, 315_576_000_000, 315_576_000_001} {
		for _, nanos := range []int32{-1, 0, 1, 1000, 120_000, 1_000_000, 500_000_000, 999_999_999, 1_000_000_000} {
			compare(t, &pb.Check{Interval: &durationpb.Duration{Seconds: seconds, Nanos: nanos}})
		}
	}
	if _, ok := fieldsOf(reflect.TypeFor[*pb.Instance]()); !ok {
		t.Error("instances are left to protojson")
	}
}

func compare(t *testing.T, m proto.Message) {
	t.Helper()
	want := bytes.NewBufferString("prefix")
	spaced, wantErr := Options.Marshal(m)
	if wantErr == nil {
		wantErr = json.Compact(want, spaced)
	}
	got, err := Append([]byte("prefix"), m)
	if (err == nil) != (wantErr == nil) || err == nil && !bytes.Equal(got, want.Bytes()) {
		t.Fatalf("%T:\n got %s, %v\nwant %s, %v", m, got, err, want, wantErr)
	}
}

func fill(r *rand.Rand, m protoreflect.Message, depth int) {
	for i := range m.Descriptor().Fields().Len() {
		switch f := m.Descriptor().Fields().Get(i); {
		case depth == 0 || r.IntN(3) == 0:
		case f.IsMap():
			for entries := m.Mutable(f).Map(); r.IntN(3) > 0; {
				entries.Set(random(r, f.MapKey().Default(), 0).MapKey(), random(r, entries.NewValue(), depth))
			}
		case f.IsList():
			for list := m.Mutable(f).List(); r.IntN(2) > 0; {
				list.Append(random(r, list.NewElement(), depth))
			}
		default:
			m.Set(f, random(r, m.NewField(f), depth))
		}
	}
}

// random returns a value of the type of another.
func random(r *rand.Rand, like protoreflect.Value, depth int) protoreflect.Value {
	texts := []string{"", "a", "b, c,", "\"\\/<&>", "\x00\x1f\x7f\b\f\n\r\t", "ä世𝛼\u2028\ufffd"}
	switch v := like.Interface().(type) {
	case protoreflect.Message:
		fill(r, v, depth-1)
		return like
	case string:
		return protoreflect.ValueOf(texts[r.IntN(len(texts))])
	case []byte:
		return protoreflect.ValueOf([]byte(texts[r.IntN(len(texts))]))
	case bool:
		return protoreflect.ValueOf(r.IntN(2) == 0)
	default:
		return protoreflect.ValueOf(reflect.ValueOf(r.IntN(9) - 1).Convert(reflect.TypeOf(v)).Interface())
	}
}
