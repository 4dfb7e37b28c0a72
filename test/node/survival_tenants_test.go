package node

import (
	"slices"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
)

// shareTenant creates a tenant, shares it with other regions, and federates its namespace prod.
func (r meshRegion) shareTenant(name string, with ...meshRegion) {
	r.t.Helper()
	r.do("tenant create %s", name)
	r.do("namespace create prod -t %s", name)
	for _, other := range with {
		other.checkInput(r.do("federation invite --share %s", name), "federation join -", true, r.Config.Region)
	}
	r.do("namespace federate prod -t %s --home %s", name, r.Config.Region)
}

// recordsFrom counts the config entries that a region has imported from another, whether or not it shows them.
func (r meshRegion) recordsFrom(source string) (n uint64) {
	all := importOK(r.Running().Federation.Admin().ChannelList())
	for _, c := range slices.DeleteFunc(all, func(c *pb.ChannelStatus) bool { return c.GetRegion() != source }) {
		if c.GetChannel().GetClass() == "config" {
			n += c.GetRecords()
		}
	}
	return n
}

func TestSurvival_TenantsStayApart(t *testing.T) {
	_, all := startGroupRegions(t, 4)
	dc1, dc4 := all[0], all[3]
	dc1.shareTenant("shop", all[1:3]...)
	dc1.do("config put price 1 -t shop -n prod")
	dc1.succeeds("namespace federate prod -t shop --survive region")
	const back = "namespace federate prod -t shop --survive node --home dc1 --wait 20s"
	dc1.do(back) // its home has a peer that the group does not know
	dc1.succeeds("namespace federate prod -t shop --survive region")

	dc1.succeeds("namespace federate default --survive region") // makes dc4 a peer of the group
	dc1.do("config put c arrived")
	dc4.shows("config get c", "arrived")
	if n := dc4.recordsFrom(dc1.groupStatus().GetName()); n != 1 {
		t.Errorf("dc4 has %d entries of the group, and shares only one", n)
	}
	dc1.do("%s", strings.Replace(back, "dc1", "dc2", 1))
	all[1].shows("config get price -t shop -n prod", "1")
}

// Such a region would lose its copy of the config, and grant its own locks.
func TestSurvival_RejectsRegionsLinkedByHand(t *testing.T) {
	_, all := startGroupRegions(t, 4)
	dc1, dc4 := all[0], all[3]
	dc1.shareTenant("shop", all[1:3]...)
	dc4.do("tenant create shop")
	dc4.do("namespace federate default -t shop --home dc4")
	const link, enable = "tenant link shop --as shop --region dc4", "namespace federate prod -t shop --survive region"
	dc1.succeeds(link)
	dc1.rejects(enable, "linked to region dc4, which is not a member")
	dc1.do(link + " --remove")
	dc1.succeeds(enable)
	dc1.rejects(link, "only members can share its tenant")
}
