package waf

import (
	"context"
	"encoding/base64"
	"testing"
	"time"

	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	"google.golang.org/grpc/metadata"

	"supercluster/waf/engine"
	"supercluster/waf/rules"
)

func TestCheck_DeniesAClientAboveItsShare(t *testing.T) {
	s, err := New(Config{AtOnce: 1})
	if err != nil {
		t.Fatal(err)
	}
	leave, err := s.inspector.Admit(t.Context(), Policy{Tenant: "t"}, &Request{Request: engine.Request{Client: "2001:db8::1"}})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(metadata.NewIncomingContext(t.Context(), metadata.Pairs(
		rules.Metadata, base64.RawURLEncoding.EncodeToString([]byte("unused")), rules.NameMetadata, "t/n/p",
		rules.ClientMetadata, "2001:db8::2", rules.FailsOpenMetadata, "1",
	)), 20*time.Millisecond)
	defer cancel()
	if res, err := s.Check(ctx, &authv3.CheckRequest{}); err != nil || res.GetDeniedResponse().GetStatus().GetCode() != 503 {
		t.Errorf("got %v and %v, want status 503", res, err)
	}
	leave()
	if c := &s.inspector.clients; len(c.gates)+c.waiting != 0 {
		t.Errorf("%d clients and %d waiting requests remain", len(c.gates), c.waiting)
	}
}
