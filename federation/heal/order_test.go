package heal

import (
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
)

func TestSelectorEffect(t *testing.T) {
	narrowing := []record.Selector{nil, {{Name: "a"}, {Name: "b"}}, {{Name: "a"}}, {{Name: "ab"}}, {{Name: "ab", Exact: true}}}
	for i, mine := range narrowing {
		have := &pb.PeerSetup{}
		if mine != nil {
			have.ImportSelector = record.AppendSelectorRow(nil, mine)
		}
		for j, lost := range narrowing {
			if got := selectorEffect(have, lost); j < i && got != grants || j > i && got != revokes {
				t.Errorf("replacing %v with %v has the effect %d", mine, lost, got)
			}
		}
	}
}
