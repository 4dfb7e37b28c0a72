package cli

import (
	"strings"
	"testing"
)

func TestInvitation_AsToolsWriteIt(t *testing.T) {
	a := &App{In: strings.NewReader("\ufeff{\"region\": \"dc1\", \"region_id\": \"\\/x\"}")}
	if inv, err := readInvitation(a, "-"); err != nil || inv.GetRegionId() != "/x" {
		t.Errorf("read as %v, %v", inv, err)
	}
}
