package etcd

import (
	"testing"
)

// An accepted value has an address and a valid port.
func FuzzParseValue(f *testing.F) {
	for _, value := range []string{"10.0.0.1:80", `"https://[::1]/a"`, `{"Op":0,"Addr":"a:1","Metadata":{"b":[1]}}`, `{"host":"a","port":"2","health":"passing"}`} {
		f.Add([]byte(value))
	}
	f.Fuzz(func(t *testing.T, value []byte) {
		if e, err := parseValue(value); e != nil && (err != nil || e.Address == "" || e.Port == 0 || e.Port > 65535) {
			t.Fatalf("got %+v: %v", e, err)
		}
	})
}
