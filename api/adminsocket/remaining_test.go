//go:build integration

package adminsocket

import (
	"slices"
	"testing"

	"supercluster/test/testutil/must"
)

func TestReset_ListsWhatRemains(t *testing.T) {
	n := startNode(t)
	n.addTokens(t, "operator", "spare")
	resp, err := n.call(t, true)
	must.NoError(t, err)
	found := map[string]Remaining{}
	for _, r := range resp.Remaining {
		found[r.Kind+" "+r.Name] = r
	}
	if b := found["binding admin"]; b.Creator != Actor || !slices.Equal(b.Subjects, []string{`token "spare"`}) {
		t.Errorf("the binding is missing from %+v", resp.Remaining)
	}
	if _, listsNew := found["token "+resp.Token.Name]; listsNew || !slices.Equal(found["token spare"].Roles, []string{"operator"}) {
		t.Errorf("want only the old token in %+v", resp.Remaining)
	}
}
