package normalize

import (
	"bytes"
	"encoding/hex"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/test/testutil/testgrpc"
)

// golden has messages, and the bytes that the code of release 0.5.0 stores for them.
var golden = []struct {
	kind          record.Kind
	empty         proto.Message
	plain, stored string
}{
	{
		record.KindRoute, &pb.Route{},
		`name: "r" hosts: ["a", "b"] match {methods: "GET"}`,
		"1a01724a052203474554c23e0161c23e0162",
	},
	{
		record.KindRoute, &pb.Route{},
		`name: "r" hosts: ["b", "a"] priority: 3`,
		"1a0172900103ca3e0162ca3e0161",
	},
	{
		record.KindRoute, &pb.Route{},
		`name: "r" hosts: "a" service: "web" order: "1"`,
		"1a01723203776562b2010131d23e0161",
	},
	{
		record.KindGateway, &pb.Gateway{},
		`name: "g" listeners {name: "admin" allow_clients: "10.0.0.0/8"} listeners {name: "web" port: 80}`,
		"1a01672a070a037765621050c23e1e2a130a0561646d696e720a31302e302e302e302f382a070a037765621050",
	},
	{
		record.KindGateway, &pb.Gateway{},
		`name: "g" listeners {name: "tls" forward {passthrough: true}} listeners {name: "web" port: 80}`,
		"1a01672a070a037765621050ca3e142a090a03746c734a0228012a070a037765621050",
	},
	{
		record.KindGateway, &pb.Gateway{},
		`name: "g" listeners {name: "tls" forward {passthrough: true}} listeners {name: "web" port: 80} ` +
			`listeners {name: "admin" allow_clients: "10.0.0.0/8"}`,
		"1a01672a070a037765621050c23e1e2a070a0377656210502a130a0561646d696e720a31302e302e302e302f38ca3e292a090a03746c73" +
			"4a0228012a070a0377656210502a130a0561646d696e720a31302e302e302e302f38",
	},
	{
		record.KindGateway, &pb.Gateway{},
		`name: "g" listeners {name: "web" port: 80} explicit_routes: true`,
		"1a01674001ca3e092a070a037765621050",
	},
	{
		record.KindAccess, &pb.Access{},
		`name: "a" deny {clients: "192.0.2.0/24"}`,
		"1a0161320c220a302e302e302e302f3332620e220c3139322e302e322e302f3234c23e00",
	},
	{
		record.KindAccess, &pb.Access{},
		`name: "a" allow {methods: "GET"} deny {clients: "192.0.2.0/24"}`,
		"1a0161320c220a302e302e302e302f3332620e220c3139322e302e322e302f3234c23e0732050a03474554",
	},
	{
		record.KindAccess, &pb.Access{},
		`name: "a" external {service: "gate" path: "/" send_all: true}`,
		"1a0161320c220a302e302e302e302f3332520b0a04676174651a012f5801ca3e00",
	},
	{
		record.KindAccess, &pb.Access{},
		`name: "a" allow {methods: "GET"} basic {user_set: "staff"}`,
		"1a0161320c220a302e302e302e302f3332420712057374616666d23e0732050a03474554",
	},
	{record.KindInstance, &pb.Instance{}, `weight: 100`, "48e480808004"},
}

func must[T any](t testing.TB) func(T, error) T {
	return func(value T, err error) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return value
	}
}

// Release 0.4.0 ignores user_set, so it must see a policy that admits no client. Everything else is stored as it is.
func TestStored_HidesOnlyBorrowedCredentials(t *testing.T) {
	for _, g := range golden {
		plain := proto.Clone(g.empty)
		testgrpc.FromText(t, plain, g.plain)
		got := Stored(plain)
		if !strings.Contains(g.plain, "user_set") {
			if got != plain {
				t.Errorf("%s is stored as %v", g.plain, got)
			}
		} else if stored := hex.EncodeToString(must[[]byte](t)(proto.Marshal(got))); stored != g.stored {
			t.Errorf("%s is stored as %s, want %s", g.plain, stored, g.stored)
		}
	}
}

func TestMessage_OpensTheStoredFormsOfThePreviousRelease(t *testing.T) {
	bytesOf := must[[]byte](t)
	for _, g := range golden {
		want, stored := proto.Clone(g.empty), bytesOf(hex.DecodeString(g.stored))
		testgrpc.FromText(t, want, g.plain)
		plain := bytesOf(proto.Marshal(want))
		for _, value := range [][]byte{stored, plain} {
			if got := decode(g.kind, value); !proto.Equal(got, want) {
				t.Errorf("%x is read as %v, want %v", value, got, want)
			}
		}
		if bytes.Equal(stored, plain) || !SameValue(g.kind, stored, plain) {
			t.Errorf("%s: the forms must have different bytes and the same value", g.plain)
		}
		if SameValue(record.KindConfig, stored, plain) || SameValue(g.kind, stored[:len(stored)-1], plain) {
			t.Errorf("%s: a config entry or a corrupt value is not compared by its bytes", g.plain)
		}
		for _, other := range golden {
			if other.kind == g.kind && other.plain != g.plain && SameValue(g.kind, bytesOf(hex.DecodeString(other.stored)), plain) {
				t.Errorf("%s has the same value as %s", g.plain, other.plain)
			}
		}
	}
}

func TestMessage_KeepsWhatItCannotRead(t *testing.T) {
	field := func(number protowire.Number, value ...byte) []byte {
		return protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), value)
	}
	others := append(field(999, 1), field(1003, 2)...)
	m := &pb.Access{Allow: []*pb.AccessRule{{Clients: []string{"0.0.0.0/32"}}}}
	want := proto.CloneOf(m)
	want.ProtoReflect().SetUnknown(others)
	m.ProtoReflect().SetUnknown(append(field(1000, 0xff), others...))
	Message(m)
	if !proto.Equal(m, want) {
		t.Errorf("got %v, want a policy that still allows no client, with the fields of later releases", m)
	}
}

func TestMessage_RemovesThePrefixOfTheSSLMode(t *testing.T) {
	for stored, want := range map[string]string{"8:": "", "8:verify-ca": "verify-ca", "require": "require"} {
		m := &pb.SecretRotation{Postgres: &pb.PostgresRotation{Sslmode: stored}}
		Message(m)
		if got := m.GetPostgres().GetSslmode(); got != want {
			t.Errorf("%q is read as %q, want %q", stored, got, want)
		}
	}
	Message((*pb.SecretRotation)(nil)) // most secrets have none
}

func TestAdoptionSteps(t *testing.T) {
	home, stored := [16]byte{2}, &pb.StoredAdoption{From: []byte{1}, Time: 7, Principal: "alice"}
	want := &pb.AdoptionStep{From: []byte{1}, Home: home[:], Time: 7, Principal: "alice"}
	if got := AdoptionSteps(stored, home); len(got) != 1 || !proto.Equal(got[0], want) {
		t.Errorf("got %v, want %v", got, want)
	}
	stored.Steps = []*pb.AdoptionStep{{Time: 1}, {Time: 7}}
	if got := AdoptionSteps(stored, home); len(got) != 2 || got[0] != stored.GetSteps()[0] {
		t.Errorf("got %v, want the stored steps", got)
	}
	if got := AdoptionSteps(nil, home); got != nil {
		t.Errorf("got %v without an adoption", got)
	}
}

// Whatever a peer sends, the result is plain: writing and reading it again changes nothing.
func FuzzDecode(f *testing.F) {
	for _, g := range golden {
		f.Add(uint8(g.kind), must[[]byte](f)(hex.DecodeString(g.stored)))
	}
	f.Fuzz(func(t *testing.T, kind uint8, value []byte) {
		m := decode(record.Kind(kind), value)
		if m == nil {
			return
		}
		plain, err := proto.Marshal(m)
		if err != nil {
			return // a hidden host need not be valid UTF-8
		}
		if again := decode(record.Kind(kind), plain); !proto.Equal(again, m) || !SameValue(record.Kind(kind), value, plain) {
			t.Errorf("%x is read as %v, and then as %v", value, m, again)
		}
	})
}
