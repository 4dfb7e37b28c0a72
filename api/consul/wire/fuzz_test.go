package wire

import (
	"encoding/json"
	"errors"
	"reflect"
	"testing"
)

// What Decode accepts, DecodeLenient reads in the same way, and an agent can pass it on.
func FuzzDecode(f *testing.F) {
	f.Add([]byte(`{"name":"web","Port":80,"enable_tag_override":true,"Meta":{"a_b":"c"},"tagged_addresses":{"lan_ipv4":{"address":"::1"}}}`))
	f.Add([]byte(`{"Name":"web","checks":[{"ttl":"1.5s","deregister_critical_service_after":60000000000}],"Check":{"Header":{"a":["b"]}}}`))
	f.Add([]byte(`{"connect":{"sidecar_service":{"proxy":{"config":{"a":[1]},"upstreams":[{"destination_name":"db","local_bind_port":1}]}}}}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		var strict, lenient ServiceDefinition
		if Decode(body, &strict) != nil {
			return
		}
		if err := DecodeLenient(body, &lenient); err != nil || !reflect.DeepEqual(strict, lenient) {
			t.Fatalf("got %+v and %+v: %v", strict, lenient, err)
		}
		encoded, err := json.Marshal(&strict)
		if err := errors.Join(err, Decode(encoded, &ServiceDefinition{})); err != nil {
			t.Fatalf("%s: %v", encoded, err)
		}
	})
}
