package registry

import (
	"fmt"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
)

func TestPutLimit_SeveralForATarget(t *testing.T) {
	limit := func(name string) *pb.Resource {
		return ResourceOf(record.KindLimit, &pb.Limit{Name: name, Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_NAMESPACE}, Cost: 1})
	}
	var all []*pb.Resource
	for n := range maxLimits {
		all = append(all, limit(fmt.Sprint("l", n)))
	}
	full, _, err := newStore(t).view.With(append(all, all[0]))
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := PutResourceOp(full, limit("more"), Condition{}, Write{}); err == nil || !strings.Contains(err.Error(), "already has 8 limits") {
		t.Error(err)
	}
}
