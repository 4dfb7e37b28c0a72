//go:build integration

package server

import (
	"errors"
	"strconv"
	"strings"
	"testing"

	"buf.build/gen/go/bufbuild/protovalidate/protocolbuffers/go/buf/validate"
	"buf.build/go/protovalidate"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"pgregory.net/rapid"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// genText draws texts around a limit, in one-byte and many-byte characters.
func genText(limit int) *rapid.Generator[string] {
	return rapid.Custom(func(t *rapid.T) string {
		n := rapid.SampledFrom([]int{0, 1, 2, limit - 1, limit, limit + 1, limit/4 + 1}).Draw(t, "length")
		return strings.Repeat(rapid.SampledFrom([]string{"a", "ä", "世", "𝛼"}).Draw(t, "character"), n)
	})
}

func genMessage() *rapid.Generator[proto.Message] {
	return rapid.Custom(func(t *rapid.T) proto.Message {
		if rapid.Bool().Draw(t, "get") {
			m := &pb.GetConfigRequest{
				Tenant: genText(63).Draw(t, "tenant"), Namespace: genText(63).Draw(t, "namespace"), Name: genText(512).Draw(t, "name"),
				Revision: rapid.Uint64().Draw(t, "revision"),
			}
			if rapid.Bool().Draw(t, "read") {
				m.Read = &pb.ReadOptions{
					Consistency: pb.Consistency(rapid.Int32Range(-1, 6).Draw(t, "consistency")), Session: genText(1024).Draw(t, "session"),
				}
			}
			return m
		}
		m := &pb.PutConfigRequest{ExpectRevision: rapid.Uint64().Draw(t, "expect"), CreateOnly: rapid.Bool().Draw(t, "create")}
		if rapid.IntRange(0, 9).Draw(t, "config") > 0 {
			m.Config = &pb.Config{
				Tenant: genText(63).Draw(t, "tenant"), Namespace: genText(63).Draw(t, "namespace"), Name: genText(512).Draw(t, "name"),
				Value:  make([]byte, rapid.SampledFrom([]int{0, 10, 1 << 20, 1<<20 + 1}).Draw(t, "value")),
				Format: pb.Format(rapid.Int32Range(-1, 6).Draw(t, "format")),
				Author: genText(63).Draw(t, "author"), Message: genText(1024).Draw(t, "old message"),
			}
		}
		if rapid.Bool().Draw(t, "options") {
			m.Options = &pb.WriteOptions{RequestId: genText(64).Draw(t, "request id"), Message: genText(1024).Draw(t, "message")}
		}
		return m
	})
}

// The checks by hand say exactly what the rules of the proto file say.
func TestSound_EqualsTheRules(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		msg := genMessage().Draw(t, "message")
		if rules, byHand := protovalidate.Validate(msg) == nil, sound(msg); rules != byHand {
			t.Fatalf("the rules say %v, the checks by hand %v: %v", rules, byHand, msg)
		}
	})
}

// A field that is added to one of the two messages must be looked at: it may carry a rule.
func TestSound_KnowsEveryField(t *testing.T) {
	for msg, want := range map[proto.Message]int{
		&pb.GetConfigRequest{}: 7, &pb.PutConfigRequest{}: 4, &pb.Config{}: 11, &pb.WriteOptions{}: 3, &pb.ReadOptions{}: 4,
	} {
		if got := msg.ProtoReflect().Descriptor().Fields().Len(); got != want {
			t.Errorf("%s has %d fields, the checks by hand were written for %d", msg.ProtoReflect().Descriptor().Name(), got, want)
		}
	}
}

// Every message of the API, empty, is judged without an error of the rules themselves.
func TestValidate_RulesEvaluate(t *testing.T) {
	h := newHarness(t)
	for full, u := range h.unaries {
		if !strings.HasPrefix(full, "/supercluster.") {
			continue
		}
		_, err := h.serveUnary(t.Context(), u, func(e *envelope) error {
			if kind := fault.KindOf(h.validate(e.msg.(proto.Message))); kind == fault.Internal && h.validate(e.msg.(proto.Message)) != nil {
				t.Errorf("%s: the rules of %T cannot be evaluated", full, e.msg)
			}
			return fault.New(fault.Invalid, "enough")
		}, nil)
		if !fault.Is(fromGRPC(err), fault.Invalid) {
			t.Errorf("%s: %v", full, err)
		}
	}
}

// Each field in turn gets values around every limit, including fields and rules that are added later.
func TestSound_AcceptsNothingThatBreaksARule(t *testing.T) {
	for _, msg := range []proto.Message{
		&pb.LookupRequest{Service: "web"},
		&pb.RegisterInstanceRequest{Instance: &pb.Instance{Service: "web", Address: "10.0.0.1", Checks: []*pb.Check{{Type: pb.CheckType_CHECK_TYPE_TCP}}}},
	} {
		if !sound(msg) {
			t.Fatalf("an ordinary request needs the validator: %v", msg)
		}
		varyFields(msg.ProtoReflect(), func() {
			if !sound(msg) {
				return
			}
			if err := protovalidate.Validate(msg); err != nil {
				t.Fatalf("the checks by hand accept a request that breaks a rule: %v", err)
			}
		})
	}
}

// Each field of these requests in turn gets values around every limit.
func TestKeepsRules_AcceptsNothingThatBreaksARule(t *testing.T) {
	instance := &pb.Instance{Service: "web", Address: "10.0.0.1", Checks: []*pb.Check{{Type: pb.CheckType_CHECK_TYPE_TCP}}}
	intention := &pb.Intention{Name: "a", Source: "web", Destination: "db", Action: pb.IntentionAction_INTENTION_ACTION_ALLOW}
	for _, msg := range []proto.Message{
		&pb.GetStatusRequest{},
		&pb.HeartbeatRequest{Targets: []*pb.HeartbeatTarget{{Service: "web", Instance: "a", Check: "alive"}}},
		&pb.ListInstancesRequest{Service: "web"},
		&pb.RegisterInstanceRequest{Instance: instance},
		&pb.CreateTokenRequest{Name: "web"},
		&pb.Binding{Name: "web", Services: []string{"web"}, Subjects: []*pb.Subject{{Type: &pb.Subject_Token{Token: "web"}}}},
		intention,
	} {
		if !keepsRules(msg.ProtoReflect()) {
			t.Fatalf("an ordinary request needs the validator: %v", msg)
		}
		varyFields(msg.ProtoReflect(), func() { checkKeepsRules(t, msg) })
	}
}

func checkKeepsRules(t *testing.T, msg proto.Message) {
	t.Helper()
	if keepsRules(msg.ProtoReflect()) {
		if err := protovalidate.Validate(msg); err != nil {
			t.Fatalf("a %T that breaks a rule is accepted: %v", msg, err)
		}
	}
}

// Every rule of the API is compared on its own, so that another broken one cannot hide it.
func TestKeepsRules_EveryField(t *testing.T) {
	protoregistry.GlobalTypes.RangeMessages(func(typ protoreflect.MessageType) bool {
		d := typ.Descriptor()
		if d.ParentFile().Package() != validatedPackage {
			return true
		}
		checkKeepsRules(t, typ.New().Interface())
		for i := range d.Fields().Len() {
			f, m := d.Fields().Get(i), typ.New()
			rules, _ := proto.GetExtension(f.Options(), validate.E_Field).(*validate.FieldRules)
			check := func() {
				if rules == nil || !keepsAll(valueRules(f, rules), m.Get(f)) {
					return
				}
				var broken *protovalidate.ValidationError
				if errors.As(protovalidate.Validate(m.Interface()), &broken) {
					for _, v := range broken.Violations {
						if v.FieldDescriptor == f && v.Proto.GetRuleId() != "required" {
							t.Fatalf("%s is accepted, but: %v", f.FullName(), v)
						}
					}
				}
			}
			switch {
			case f.IsMap() || f.Message() != nil:
			case f.IsList():
				varyList(m.Mutable(f).List(), f, check)
			default:
				for _, v := range edgeValues(f) {
					m.Set(f, v)
					check()
				}
			}
		}
		return true
	})
}

func varyFields(m protoreflect.Message, check func()) {
	for i := range m.Descriptor().Fields().Len() {
		f := m.Descriptor().Fields().Get(i)
		had, before := m.Has(f), m.Get(f)
		switch {
		case f.IsMap():
			for n := range 300 {
				m.Mutable(f).Map().Set(protoreflect.ValueOfString(strconv.Itoa(n)).MapKey(), m.Mutable(f).Map().NewValue())
				check()
			}
		case f.IsList():
			varyList(m.Mutable(f).List(), f, check)
		case f.Message() != nil:
			varyFields(m.Mutable(f).Message(), check)
		default:
			for _, v := range edgeValues(f) {
				m.Set(f, v)
				check()
			}
		}
		if had {
			m.Set(f, before)
		} else {
			m.Clear(f)
		}
	}
}

func varyList(list protoreflect.List, f protoreflect.FieldDescriptor, check func()) {
	if list.Len() == 0 {
		list.Append(list.NewElement())
	}
	if f.Message() != nil {
		varyFields(list.Get(0).Message(), check)
	}
	for _, v := range edgeValues(f) {
		list.Set(0, v)
		check()
	}
	for range 300 {
		list.Append(list.Get(0))
		check()
	}
	list.Truncate(1)
}

// edgeValues ends with a value that is usually valid.
func edgeValues(f protoreflect.FieldDescriptor) (values []protoreflect.Value) {
	for _, n := range []int{0, 8, 16, 33, 64, 65, 101, 129, 254, 1025, 4097, 8193, 65536, 1} {
		switch f.Default().Interface().(type) {
		case uint32:
			values = append(values, protoreflect.ValueOfUint32(uint32(n)))
		case uint64:
			values = append(values, protoreflect.ValueOfUint64(uint64(n)))
		case protoreflect.EnumNumber:
			values = append(values, protoreflect.ValueOfEnum(protoreflect.EnumNumber(n)))
		}
		if f.Kind() == protoreflect.StringKind {
			values = append(values, protoreflect.ValueOfString(strings.Repeat("-", n)), protoreflect.ValueOfString(strings.Repeat("a", n)))
		}
	}
	return values
}
