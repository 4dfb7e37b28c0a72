package floor

import (
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// A link shows the release of only one server. Its region can still be below Level, and have older members, which import the
// same records. A region's own document tells: from Level on, its setup has returns_peers. Release 0.5.0 adds that
// with its next change of a system record or of its leader.

// setupWithin is how long a region may take to add the setup to its first document.
const setupWithin = time.Minute

// CheckDocument returns an error if the document that a peer has published shows that its region is below Level.
func CheckDocument(doc *pb.Region, now time.Time) *fault.Error {
	isNew := doc.GetSetup() == nil && now.Sub(doc.GetUpdated().AsTime()) < setupWithin
	if doc == nil || doc.GetGroup() != nil || doc.GetSetup().GetReturnsPeers() || isNew {
		return nil
	}
	return fault.New(fault.Conflict, "region %q has not finished its upgrade to %s, and may have older members", doc.GetName(), release(Level)).
		WithHint("upgrade all of its nodes and run `supercluster upgrade finish` there, and restart its leader if this error stays; "+
			"or remove the peer if it is gone. %s", guide)
}

// IsMisread reports whether an access policy has settings that a release below Level ignores, and so admits more requests.
func IsMisread(m *pb.Access) bool {
	x := m.GetExternal()
	return m.GetConsumerNamespace()+m.GetBasic().GetUserSet()+x.GetNamespace()+x.GetOrigin() != "" ||
		x.GetSendAll() || len(m.GetDeny())+len(x.GetHeaders()) > 0
}
