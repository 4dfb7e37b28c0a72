package wire

import (
	"errors"
	"io"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"
	"unicode"
)

func TestDecode_AnySpellingOfFields(t *testing.T) {
	const body = `{"<name>": "a_b", "<enable_tag_override>": true, "<meta>": {"Snake_Key": "v"}, "<tags>": null,
		"<tagged_addresses>": {"lan_ipv4": {"<port>": 1}}, "<proxy>": {"<destination_service_name>": "b", "<config>": {"local_x": 1}},
		"<checks>": [{"<tls_skip_verify>": true, "<deregister_critical_service_after>": "1m", "<ttl>": 9007199254740992}]}`
	want := ServiceDefinition{
		Name: "a_b", EnableTagOverride: true, Meta: map[string]string{"Snake_Key": "v"},
		TaggedAddresses: map[string]ServiceAddress{"lan_ipv4": {Port: 1}},
		Proxy:           &Proxy{DestinationServiceName: "b", Config: map[string]any{"local_x": 1.0}},
		Checks:          []*CheckDefinition{{CheckProbe: CheckProbe{TLSSkipVerify: true, DeregisterCriticalServiceAfter: Duration(time.Minute), TTL: 1 << 53}}},
	}
	random := rand.New(rand.NewPCG(1, 2))
	for range 100 {
		inName := false
		text := strings.Map(func(r rune) rune {
			switch {
			case r == '<' || r == '>':
				inName = r == '<'
				return -1
			case !inName || random.IntN(2) == 0:
				return r
			case r == '_':
				return -1
			}
			return unicode.ToUpper(r)
		}, body)
		var got ServiceDefinition
		if err := Decode([]byte("\ufeff"+text+"\r\n"), &got); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%s: got %+v, %v", text, got, err)
		}
	}
}

func TestDecode_UnknownFieldsAndEmptyBodies(t *testing.T) {
	var d ServiceDefinition
	unknown := []byte(`{"check": {"no_such": 1}, "port": 7}`)
	if err := Decode(unknown, &d); err == nil || !strings.Contains(err.Error(), `unknown field "no_such"`) {
		t.Errorf("an unknown field: %v", err)
	}
	if err := DecodeLenient(unknown, &d); err != nil || d.Port != 7 {
		t.Errorf("an ignored field: port %d, %v", d.Port, err)
	}
	if err := Decode(nil, &d); !errors.Is(err, io.EOF) {
		t.Errorf("an empty body: %v", err)
	}
	if err := Decode([]byte("\xff\xfe{\x00}\x00"), &d); err != nil {
		t.Errorf("UTF-16: %v", err)
	}
}
