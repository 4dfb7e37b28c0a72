package rpc

import (
	"bytes"
	"reflect"
	"testing"
	"time"

	"supercluster/internal/base/fault"
)

// A malformed response is never a success, and a response can be relayed unchanged.
func FuzzDecodeAnswer(f *testing.F) {
	f.Add(AppendAnswer(nil, []byte("body"), nil))
	f.Add(AppendAnswer(nil, nil, &fault.Error{Kind: fault.Busy, Message: "m", Field: "f", Hint: "h", Revision: 300, RetryAfter: time.Second}))
	f.Fuzz(func(t *testing.T, b []byte) {
		a := DecodeAnswer(b)
		if (a.Err == nil) != bytes.HasPrefix(b, []byte{0}) {
			t.Fatalf("%x has the error %v", b, a.Err)
		}
		if again := DecodeAnswer(AppendAnswer(nil, a.Body, a.Err)); !reflect.DeepEqual(again, a) {
			t.Fatalf("%+v became %+v", a, again)
		}
	})
}
