package registry

import (
	"reflect"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
)

func TestPutItemsOp_HTTPRulesExcludeTCP(t *testing.T) {
	service := func(p pb.Protocol) Item { return ItemOf(record.KindService, &pb.Service{Name: "db", Protocol: p}) }
	intention := func(rules ...*pb.HTTPRule) Item {
		return ItemOf(record.KindIntention, &pb.Intention{Name: "a", Source: "web", Destination: "db", Action: pb.IntentionAction_INTENTION_ACTION_DENY, Http: rules})
	}
	tcp, http, plain, ruled := service(pb.Protocol_PROTOCOL_TCP), service(pb.Protocol_PROTOCOL_HTTP), intention(), intention(&pb.HTTPRule{Prefix: "/a"})
	for name, c := range map[string]struct {
		stored, written []Item
		fits            bool
	}{
		"rules for TCP":       {[]Item{tcp}, []Item{ruled}, false},
		"TCP with rules":      {[]Item{ruled}, []Item{tcp}, false},
		"service first":       {nil, []Item{tcp, ruled}, false},
		"intention first":     {nil, []Item{ruled, tcp}, false},
		"both change to HTTP": {[]Item{tcp, plain}, []Item{ruled, http}, true},
		"both change to TCP":  {[]Item{http, ruled}, []Item{tcp, plain}, true},
	} {
		d := NewDraft(Empty(testRegion), true, Write{})
		d.AddNamespace(NamespaceOf("", ""))
		for _, x := range c.stored {
			if _, _, err := d.Put(x); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
		}
		if _, _, err := PutItemsOp(d.View(), c.written, true, Write{}); (err == nil) != c.fits {
			t.Errorf("%s: got %v, want success = %v", name, err, c.fits)
		}
	}
}

// Every field of an intention survives packing, including those that are added later.
func TestIntention_PackingLosesNothing(t *testing.T) {
	in := NamespaceOf("acme", "shop")
	plain := func() *pb.Intention {
		return &pb.Intention{Tenant: in.Tenant, Namespace: in.Namespace, Name: "a", Source: "web", Destination: "db", Action: 99}
	}
	check := func(m *pb.Intention) *packedIntention {
		t.Helper()
		value, err := proto.Marshal(m)
		if err != nil {
			t.Fatal(err)
		}
		r := &record.Record{Key: record.Key{Name: m.GetName()}, Value: value, CreateRevision: 1, ModifyRevision: 2, Version: 3}
		p := packIntention(r, in)
		if p == nil {
			return nil
		}
		got := unpacked(p).(*IntentionView)
		if !proto.Equal(got.Message, m) || got.Meta != (Meta{1, 2, 3}) || p.target() != got.target() {
			t.Errorf("%v became %+v", m, got)
		}
		return p
	}
	if p := check(plain()); p == nil || p.text[:p.destinationAt] != policyIndex(record.KindIntention, "a") {
		t.Errorf("a plain intention became %+v", p)
	}
	long, unreadable, later := plain(), plain(), plain()
	long.Name, unreadable.Destination = strings.Repeat("n", 253), "db/*"
	later.ProtoReflect().SetUnknown([]byte{0xf8, 0x07, 1})
	check(long)
	check(unreadable)
	check(later)
	fields := plain().ProtoReflect().Descriptor().Fields()
	for n := range fields.Len() {
		m := plain()
		switch f, r := fields.Get(n), m.ProtoReflect(); {
		case r.Has(f):
		case f.IsList():
			r.Mutable(f).List().AppendMutable()
		case f.Message() != nil:
			r.Mutable(f)
		default:
			r.Set(f, protoreflect.ValueOfString("text"))
		}
		check(m)
	}
}

func TestPackedIntention_Size(t *testing.T) {
	if size := reflect.TypeFor[packedIntention]().Size(); size > 64 {
		t.Errorf("a packed intention has %d bytes, want at most 64", size)
	}
}
