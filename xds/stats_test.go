package xds

import (
	"strings"
	"testing"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	"google.golang.org/protobuf/types/known/structpb"

	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

func TestReadStats_RejectsWhatItCannotHonor(t *testing.T) {
	for _, tt := range []struct {
		role  ir.Role
		value *structpb.Value
	}{
		{ir.RoleEdge, structpb.NewStringValue("none")},
		{ir.RoleEdge, structpb.NewBoolValue(false)},
		{ir.RoleSidecar, structpb.NewStringValue("services")},
		{ir.RoleGRPC, structpb.NewStringValue("listeners")},
	} {
		node := &corev3.Node{Metadata: &structpb.Struct{Fields: map[string]*structpb.Value{resources.MetadataStats: tt.value}}}
		if err := (&client{role: tt.role}).readStats(node); err == nil || !strings.Contains(err.Error(), resources.MetadataStats) {
			t.Errorf("%s with %v: %v", tt.role, tt.value, err)
		}
	}
}
