//go:build integration

package server

import (
	"context"
	"strings"
	"testing"

	"supercluster/api/authn"
	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/access"
)

func TestAudit_RecordsDeniedDocuments(t *testing.T) {
	h := newAuditHarness(t)
	reader, _ := h.token("default", "ro", "reader")
	admin, _ := h.token("default", "boss", "admin")
	h.next()
	resources := pb.NewResourceServiceClient(h.conn)
	check := func(r *pb.Resource) *pb.CheckResourcesRequest {
		return &pb.CheckResourcesRequest{Documents: []*pb.Document{{Value: &pb.Document_Resource{Resource: r}}}}
	}
	config := check(&pb.Resource{Value: &pb.Resource_Config{Config: auditedPut("", "a").GetConfig()}})
	h.ok(resources.CheckResources(admin, config))
	h.ok(resources.CheckResources(reader, config))
	demoted := &pb.Binding{Name: "boss", Roles: []string{"reader"}, Subjects: []*pb.Subject{{Type: &pb.Subject_Token{Token: "boss"}}}}
	h.ok(resources.CheckResources(admin, check(&pb.Resource{Value: &pb.Resource_Binding{Binding: demoted}})))
	got := h.want("default/token:ro grpc put config default/default a denied denied", "default/token:boss grpc put binding default/ boss denied denied")
	if !strings.Contains(got[1].GetReason(), "last administrator") || got[1].GetTenantUid() == "" {
		t.Errorf("%v", got[1])
	}
}

func TestAudit_RecordsTheMessageOfAWrite(t *testing.T) {
	h := newAuditHarness(t)
	_, secret := h.token("default", "ro", "reader")
	h.next()
	h.ok(pb.NewRBACServiceClient(h.conn).RevokeToken(t.Context(), &pb.RevokeTokenRequest{Name: "ro", Options: &pb.WriteOptions{Message: "for " + secret}}))
	e := h.want("dev grpc delete token default/ ro allowed ok")[0]
	if !strings.HasPrefix(e.GetReason(), "message: for [redacted]") || strings.Contains(e.String(), secret[len(secret)-20:]) || e.GetTenantUid() == "" {
		t.Errorf("%v", e)
	}
}

func TestAudit_NamesAnExpiredTokenAndOmitsProbes(t *testing.T) {
	h := newAuditHarness(t, func(c *Config) { c.Principal = expiredCaller })
	_, _ = h.config.PutConfig(t.Context(), auditedPut("", "a"))
	if got := h.next(); len(got) != 1 || got[0].GetActor() != "shop/token:ci" || got[0].GetTenantUid() != "" {
		t.Errorf("%v", got)
	}
	if !isProbe(&fault.Error{Kind: fault.NotHome, Field: core.WishField}) || isProbe(&fault.Error{Kind: fault.NotHome}) {
		t.Error("only the response to x-forward: ask is a probe")
	}
}

func expiredCaller(context.Context) (access.Principal, error) {
	return access.Principal{}, fault.Wrap(fault.Unauthenticated, authn.ExpiredToken{Name: "shop/token:ci"}, "expired")
}
