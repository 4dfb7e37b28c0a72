package rpc

import (
	"errors"
	"testing"
	"time"

	"supercluster/federation/link"
	"supercluster/internal/base/fault"
)

// An answer arrives as it was given, with all that a client needs to know of an error.
func TestAnswer(t *testing.T) {
	if a := DecodeAnswer(AppendAnswer(nil, []byte("body"), nil)); string(a.Body) != "body" || a.Err != nil {
		t.Errorf("%q, %v", a.Body, a.Err)
	}
	refused := fault.New(fault.Busy, "too many").WithHint("wait").WithRetryAfter(1500 * time.Millisecond)
	refused.Field, refused.Revision = "tenant", 7
	whole := AppendAnswer(nil, nil, refused)
	got, ok := fault.As(DecodeAnswer(whole).Err)
	if !ok || got.Kind != fault.Busy || got.Message != "too many" || got.Hint != "wait" || got.Field != "tenant" || got.Revision != 7 || got.RetryAfter != refused.RetryAfter {
		t.Errorf("%+v", got)
	}
	for n := range whole {
		if DecodeAnswer(whole[:n]).Err == nil {
			t.Errorf("%d of %d bytes of an error are none", n, len(whole))
		}
	}
	if e := DecodeAnswer(AppendAnswer(nil, nil, errors.New("secret"))).Err; fault.KindOf(e) != fault.Internal || e.Error() == "secret" {
		t.Errorf("an error of Go goes to another region: %v", e)
	}
}

// What is no call is refused.
func TestDecode(t *testing.T) {
	c, err := Decode(link.Message{Type: frameCall, Body: []byte{5, Leader, 'x'}})
	if err != nil || c.Method != Leader || string(c.Payload) != "x" {
		t.Fatalf("%+v, %v", c, err)
	}
	if m := c.Answer([]byte("y"), nil); m.Type != frameAnswer || string(m.Body) != "\x05\x00y" {
		t.Errorf("answer %+v", m)
	}
	for _, m := range []link.Message{{Type: frameCall}, {Type: frameCall, Body: []byte{5}}, {Type: frameCall, Body: []byte{0x80}}, {Type: frameAnswer, Body: []byte{5, Leader}}} {
		if _, err := Decode(m); err == nil {
			t.Errorf("%+v is taken for a call", m)
		}
	}
}
