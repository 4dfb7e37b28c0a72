package federation

import (
	"strings"
	"testing"

	"supercluster/cmd/supercluster/cli"
)

func TestInvitation_AsToolsWriteIt(t *testing.T) {
	a := &cli.App{In: strings.NewReader("\ufeff{\"region\": \"dc1\", \"region_id\": \"\\/x\"}")}
	if inv, err := readInvitation(a, "-", "invite"); err != nil || inv.GetRegionId() != "/x" {
		t.Errorf("read as %v, %v", inv, err)
	}
}
