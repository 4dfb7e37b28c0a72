//go:build integration

package server

import (
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

func TestValidate_SaysItInWords(t *testing.T) {
	h := newHarness(t)
	long := strings.Repeat("a", 70)
	put := func(value string) *pb.TxnOp {
		return &pb.TxnOp{Op: &pb.TxnOp_Put_{Put: &pb.TxnOp_Put{Name: "a", Value: []byte(value)}}}
	}
	for _, tt := range []struct {
		msg  proto.Message
		want string
	}{
		{&pb.CreateTenantRequest{}, "tenant: is missing"},
		{&pb.CreateTenantRequest{Tenant: &pb.Tenant{}}, "tenant.name: is empty"},
		{&pb.CreateTenantRequest{Tenant: &pb.Tenant{Name: "Shop"}}, `tenant.name: "Shop" is not a valid DNS label (uppercase letters are not allowed: use "shop")`},
		{
			&pb.CreateTenantRequest{Tenant: &pb.Tenant{Name: "a b"}},
			`tenant.name: "a b" is not a valid DNS label (use at most 63 lowercase letters, digits and hyphens, starting and ending with a letter or digit)`,
		},
		{&pb.CreateTenantRequest{Tenant: &pb.Tenant{Name: long}}, "tenant.name: is 70 bytes long, the limit is 63"},
		{
			&pb.RegisterInstanceRequest{Instance: &pb.Instance{Service: "a", Address: "10.0.0.1", Port: 1, Tags: []string{"x", strings.Repeat("x", 4097)}}},
			"instance.tags[1]: is 4097 bytes long, the limit is 4096",
		},
		{
			&pb.RegisterInstanceRequest{Instance: &pb.Instance{Service: "a", Address: "10.0.0.1", Port: 70000}},
			"instance.port: must be at most 65535 (got 70000)",
		},
		{&pb.HeartbeatRequest{}, "targets: is empty"},
		{&pb.ListServicesRequest{PageSize: 6000}, "page_size: must be at most 5000 (got 6000)"},
		{
			&pb.PutConfigRequest{Config: &pb.Config{Name: "a", Value: make([]byte, 1_468_006)}},
			"config.value: a value must not exceed 1 MiB (got 1.4 MiB)",
		},
		{&pb.PutConfigRequest{Config: &pb.Config{Name: "a", Format: 9}}, "config.format: 9 is not one of FORMAT_JSON, FORMAT_YAML, FORMAT_TOML, FORMAT_TEXT"},
		{&pb.TxnRequest{Then: slices.Repeat([]*pb.TxnOp{put("")}, 200)}, "then: has 200 entries, the limit is 128"},
		{&pb.TxnRequest{Then: []*pb.TxnOp{{}}}, "then[0].op: is missing (specify one of put, get, delete)"},
		{
			&pb.TxnRequest{Compare: []*pb.Compare{{Name: "a"}}},
			"compare[0].target: is missing (specify one of TARGET_MODIFY_REVISION, TARGET_CREATE_REVISION, TARGET_VERSION, TARGET_VALUE, TARGET_LOCK, TARGET_LEASE)",
		},
		{&pb.SetRegionCostRequest{Region: "a", Cost: durationpb.New(-1)}, "cost: must be at least 0s and at most 10s"},
	} {
		err := h.validate(tt.msg)
		if e, ok := fault.As(err); !ok || e.Text() != tt.want {
			t.Errorf("%T: %v\nwant %s", tt.msg, err, tt.want)
		}
	}
}

// A request over the limit of its method is told which part is too large, if one alone is.
func TestCheck_NamesWhatIsTooLarge(t *testing.T) {
	h := newHarness(t)
	_, err := h.config.PutConfig(t.Context(), &pb.PutConfigRequest{Config: &pb.Config{Name: "a", Value: make([]byte, 3<<19)}})
	if e := wantFault(t, err, fault.TooLarge, "config.value"); e.Message != "a value must not exceed 1 MiB (got 1.5 MiB)" {
		t.Error(e)
	}
	var parts []*pb.TxnOp
	for _, name := range []string{"a", "b"} {
		parts = append(parts, &pb.TxnOp{Op: &pb.TxnOp_Put_{Put: &pb.TxnOp_Put{Name: name, Value: make([]byte, 1<<20)}}})
	}
	_, err = h.config.Txn(t.Context(), &pb.TxnRequest{Then: parts})
	if e := wantFault(t, err, fault.TooLarge, ""); e.Message != "a transaction must not exceed 1.5 MiB (got 2 MiB)" {
		t.Error(e)
	}
	h.put(t, "a", string(make([]byte, 1<<20)))
	read := slices.Repeat([]*pb.TxnOp{{Op: &pb.TxnOp_Get_{Get: &pb.TxnOp_Get{Name: "a"}}}}, 5)
	_, err = h.config.Txn(t.Context(), &pb.TxnRequest{Then: read})
	if e := wantFault(t, err, fault.TooLarge, ""); e.Message != "the response to the transaction exceeds 4 MiB" {
		t.Error(e)
	}
	h.region.FailProposals(fault.New(fault.TooLarge, "an operation of 1573355 bytes exceeds the limit of 1572864"))
	_, err = h.config.Txn(t.Context(), &pb.TxnRequest{Then: parts[:1]})
	if e := wantFault(t, err, fault.TooLarge, ""); !strings.HasPrefix(e.Message, "a transaction must not exceed 1.5 MiB") {
		t.Error(e)
	}
}
