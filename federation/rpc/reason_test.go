package rpc

import (
	"bytes"
	"testing"

	"supercluster/internal/base/fault"
)

func TestAnswer_CarriesTheReason(t *testing.T) {
	plain := fault.New(fault.Conflict, "reworded")
	sent := AppendAnswer(nil, nil, plain.WithReason(fault.Taken, fault.Details{"name": "a"}))
	if !bytes.HasPrefix(sent, AppendAnswer(nil, nil, plain)) {
		t.Error("the part that release 0.5.0 reads has changed")
	}
	if got, ok := fault.As(DecodeAnswer(sent).Err); !ok || got.Reason != fault.Taken || got.Details["name"] != "a" {
		t.Errorf("got %#v", got)
	}
	for n := range sent {
		if DecodeAnswer(sent[:n]).Err == nil {
			t.Errorf("the first %d bytes are no error", n)
		}
	}
}
