package node

import "testing"

func TestVerbs_OtherNouns(t *testing.T) {
	t.Parallel()
	r := startImportRegion(t)
	for _, c := range []struct {
		line string
		code int
		want string
	}{
		{"members list", 0, "n1"},
		{"members ls", 0, "n1"},
		{"members get n1", 0, "leader"},
		{"members get n9", 4, "n9"},
		{"members delete n9", 2, "only one node"},
		{"token create ci", 0, ""},
		{"token get ci", 0, "ci"},
		{"token delete ci", 0, "revoked"},
		{"token get ci", 4, "ci"},
		{"lease delete 1f", 4, ""},
		{"rollout list", 0, ""},
		{"proxy get edge", 4, "edge"},
		{"role list --region-wide", 0, ""},
		{"role list -n other", 0, "--namespace has no effect"},
		{"secret put x a=1", 0, ""},
		{"delete secret x", 0, "secret undelete"},
		{"route history shop", 2, "`supercluster history route NAME`"},
		{"role create reader", 2, "`supercluster apply -f FILE`"},
		{"list routes", 2, "`supercluster route list`"},
		{"instance list", 2, "`supercluster service get SERVICE`"},
		{"region peer get dc2", 2, "`supercluster region peer list`"},
		{"federation channel get all", 2, "`supercluster federation channel list`"},
	} {
		r.expect(c.code, c.want, c.line)
	}
}
