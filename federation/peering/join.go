package peering

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/link"
	"supercluster/federation/local"
	"supercluster/federation/rpc"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
)

// Limits of an invitation.
const (
	defaultLifetime = 10 * time.Minute
	maxLifetime     = 24 * time.Hour
	secretBytes     = 32
	expiryBytes     = 8 // of its record; the ID of the peer whose keys it replaces may follow
)

// Admission joins regions: it makes and redeems invitations of this region, and accepts those of others.
type Admission struct {
	// Judge is called with a head that this region signed, according to a region that has joined. It
	// may be nil, and must be set before the Admission is used.
	Judge func(ctx context.Context, head []byte)
	// Apply handles a verified request that concerns shared tenants, and returns nil and no error for
	// any other. It may be nil, and must be set before the Admission is used.
	Apply func(ctx context.Context, doc *pb.Region, m *pb.JoinRequest) (*pb.Roster, error)
	// Fates may be nil, and must be set like Apply.
	Fates Fates
	// Rejoiner may be nil, and must be set like Apply.
	Rejoiner Rejoiner

	here  *local.Region
	peers *Registry
	dial  func(ctx context.Context, region [16]byte, address string) (*link.Conn, error)
}

// NewAdmission returns an Admission. dial opens a connection to a region that does not trust this one yet.
func NewAdmission(here *local.Region, peers *Registry, dial func(ctx context.Context, region [16]byte, address string) (*link.Conn, error)) *Admission {
	return &Admission{here: here, peers: peers, dial: dial}
}

// Invite makes an invitation for one region. The store keeps only a hash of its secret. A lifetime of 0 means 10 minutes.
func (a *Admission) Invite(ctx context.Context, lifetime time.Duration, w record.Writer) (*pb.Invitation, error) {
	return a.invite(ctx, lifetime, nil, w)
}

func (a *Admission) invite(ctx context.Context, lifetime time.Duration, newKeys []byte, w record.Writer) (*pb.Invitation, error) {
	inv, err := a.NewInvitation(lifetime)
	if err != nil {
		return nil, err
	}
	value := append(binary.BigEndian.AppendUint64(nil, uint64(inv.GetExpires().AsTime().UnixNano())), newKeys...)
	if err := a.peers.system(ctx, w, nil, record.TxnOp{Type: record.TxnPut, Key: invitationKey(inv.GetSecret()), Value: value}); err != nil {
		return nil, err
	}
	return inv, nil
}

func invitationKey(secret []byte) record.Key {
	sum := sha256.Sum256(append([]byte("supercluster invitation\x00"), secret...))
	return record.Key{Shard: record.ShardSystem, Kind: record.KindInvitation, Scope: record.ScopeRegion, Name: hex.EncodeToString(sum[:])}
}

// system proposes a transaction on system records.
func (g *Registry) system(ctx context.Context, w record.Writer, compare []record.Compare, ops ...record.TxnOp) error {
	r, err := g.here.Propose(ctx, record.Op{Type: record.OpTxn, Txn: &record.Txn{
		Shard: record.ShardSystem, Compare: compare, Then: ops, Writer: w,
	}})
	if err == nil && r.Txn != nil && !r.Txn.Succeeded {
		err = fault.New(fault.Conflict, "a concurrent request changed the record first")
	}
	return err
}

// redeem deletes an invitation and returns who made it. It fails if the invitation does not exist, was used or has expired.
func (a *Admission) redeem(ctx context.Context, secret []byte) (inviter string, err error) {
	k, inviting := invitationKey(secret), a.peers.Name(a.here.Identity.RegionID)
	refused := fault.New(fault.Denied, "the invitation has already been used or was not issued by region %q", inviting).
		WithHint("create a new invitation in region %q with `supercluster region peer invite`", inviting)
	if _, err := a.here.Store.Linearize(ctx); err != nil {
		return "", err
	}
	var rec record.Record
	var found bool
	if err := a.here.Read(func(r state.Reader) (err error) {
		if rec, found, err = state.Get(r, k, 0); err != nil || !found {
			return err
		}
		inviter, err = state.ActorOf(r, k.Shard, rec.ModifyRevision)
		return err
	}); err != nil {
		return "", err
	}
	if !found || len(rec.Value) < expiryBytes {
		return "", refused
	}
	w := record.Writer{Actor: inviter, Message: "the invitation was used", Time: a.here.Now().UnixNano()}
	compare := []record.Compare{{
		Key: k, Target: record.CompareModifyRevision, Operator: record.CompareEqual, Number: rec.ModifyRevision,
	}}
	if err := a.peers.system(ctx, w, compare, record.TxnOp{Type: record.TxnDelete, Key: k}); fault.Is(err, fault.Conflict) {
		return "", refused
	} else if err != nil {
		return "", err
	}
	if expires := time.Unix(0, int64(binary.BigEndian.Uint64(rec.Value))); a.here.Now().After(expires) {
		return "", fault.New(fault.Denied, "the invitation expired at %s according to the clock of the inviting region", expires.UTC().Format(time.RFC3339)).
			WithHint("create a new invitation with `supercluster region peer invite`")
	}
	return inviter, nil
}

// Join serves a connection of a region that is not trusted yet: one call, usually with an invitation, then the connection ends.
// The link logs the error, which says why a region was refused.
func (a *Admission) Join(ctx context.Context, c *link.Conn) error {
	ctx, cancel := context.WithTimeout(ctx, rpc.Timeout)
	defer cancel()
	s, err := c.Accept(ctx)
	if err != nil {
		return err
	}
	m, err := s.Recv(ctx)
	if err != nil {
		return err
	}
	call, err := rpc.Decode(m)
	var body []byte
	var refused error
	switch {
	case err == nil && call.Method == rpc.Join:
		body, refused = a.welcome(ctx, c, call.Payload)
	case err == nil && call.Method == rpc.Removed:
		body, refused = a.answerRemoved(c.Peer().Region)
	case err == nil && call.Method == rpc.Rejoin:
		body, refused = a.answerRejoin(ctx, c, call.Payload)
	default:
		return fault.New(fault.Denied, "a region that is not a peer can only request to join")
	}
	err = s.Send(ctx, call.Answer(body, refused))
	if err == nil {
		_, _ = s.Recv(ctx) // the other end closes, having read the answer
	}
	if refused != nil {
		return refused
	}
	return err
}

// welcome verifies certificate, document and invitation of a region, and adds it to the peers.
func (a *Admission) welcome(ctx context.Context, c *link.Conn, payload []byte) ([]byte, error) {
	m := &pb.JoinRequest{}
	if err := proto.Unmarshal(payload, m); err != nil {
		return nil, fault.New(fault.Invalid, "the join request is malformed")
	}
	doc, err := openDocument(m.GetRegion())
	if err != nil {
		return nil, err
	}
	who, err := a.here.Identity.Claimed(c.TLS(), doc.GetCaCertificates())
	if err != nil {
		return nil, fault.Wrap(fault.Unauthenticated, err, "the certificate of the joining region was not issued by its own CA")
	}
	if hex.EncodeToString(who.Region[:]) != doc.GetId() {
		return nil, fault.New(fault.Denied, "the certificate of the joining region belongs to region %x, not %s", who.Region, doc.GetId())
	}
	if response, err := a.welcomeMember(ctx, who.Region, doc, m); response != nil || err != nil {
		return response, err
	}
	if err := a.mayJoin(ctx, who.Region, doc, m); err != nil {
		return nil, err
	}
	if err := a.peers.nameIsFree(doc.GetId(), doc.GetName()); err != nil {
		return nil, err
	}
	inviter, err := a.redeem(ctx, m.GetSecret())
	if err != nil {
		return nil, err
	}
	w := record.Writer{Actor: inviter, Message: "the region joined with an invitation", Time: a.here.Now().UnixNano()}
	if err := a.peers.admitPeer(ctx, who.Region, doc, w); err != nil {
		return nil, err
	}
	a.here.Log.Info("a region joined", "region", doc.GetName(), "id", doc.GetId(), "ca", a.here.Identity.Fingerprints(doc.GetCaCertificates()))
	own, err := a.peers.signedDocument()
	if err != nil {
		return nil, err
	}
	a.judge(ctx, m.GetHead())
	return local.Encode(&pb.JoinResponse{Region: own, Head: a.importedHead(who.Region)})
}

// fits fails if a region cannot become a peer by its document. nameIsFree judges its name.
func (g *Registry) fits(id [16]byte, doc *pb.Region, newKeys bool) error {
	if id == g.here.Identity.RegionID {
		return fault.New(fault.Invalid, "a region cannot be its own peer")
	}
	if len(doc.GetFeedKey()) != 32 || len(doc.GetCaCertificates()) == 0 || doc.GetName() == "" || len(doc.GetAddresses()) == 0 {
		return fault.New(fault.Invalid, "the region document is missing its name, addresses, feed key or CA")
	}
	switch p := g.Find(id); {
	case p == nil:
	case !newKeys && !p.hasCA() && bytes.Equal(p.Doc.GetFeedKey(), doc.GetFeedKey()):
	case !newKeys && !sameKeys(p.Doc, doc):
		return otherKeys(p)
	case newKeys && (bytes.Equal(p.Doc.GetFeedKey(), doc.GetFeedKey()) || sameCA(p.Doc.GetCaCertificates(), doc.GetCaCertificates())):
		return keysUnchanged(p.Doc.GetName())
	}
	return nil
}

// hasCA is false for nil, and for a peer of which a healing has recovered only the feed key.
func (p *Peer) hasCA() bool { return p != nil && len(p.Doc.GetCaCertificates()) > 0 }

func otherKeys(p *Peer) error {
	return fault.New(fault.Exists, "region %q is already a peer with a different feed key or CA", p.Doc.GetName()).
		WithHint("if the region has a new identity, add `--replace-keys %s` to the invite or accept command in its peer", p.Doc.GetName())
}

// sameKeys reports whether two documents have the same feed key and at least one CA certificate in common.
func sameKeys(a, b *pb.Region) bool {
	return bytes.Equal(a.GetFeedKey(), b.GetFeedKey()) && sameCA(a.GetCaCertificates(), b.GetCaCertificates())
}

// sameCA reports whether two lists of certificates have at least one in common.
func sameCA(a, b [][]byte) bool {
	return slices.ContainsFunc(a, func(der []byte) bool {
		return slices.ContainsFunc(b, func(other []byte) bool { return bytes.Equal(der, other) })
	})
}

// addPeer writes a region into the peers, with the name by which rules refer to it.
func (g *Registry) addPeer(ctx context.Context, id [16]byte, doc *pb.Region, w record.Writer) error {
	return g.addPeerAs(ctx, id, doc, doc.GetName(), w)
}

func (g *Registry) addPeerAs(ctx context.Context, id [16]byte, doc *pb.Region, ruleName string, w record.Writer) error {
	value, err := registry.RegionValue(doc)
	if err != nil {
		return err
	}
	if err := g.markReplaced(ctx, id, doc, w); err != nil {
		return err
	}
	if err := g.keepJoinedName(ctx, id, ruleName, w); err != nil {
		return err
	}
	_, err = g.here.Propose(ctx, record.Op{Type: record.OpPeer, Peer: &record.Peer{
		RegionID: id, Value: value, Writer: w,
	}})
	return err
}

// Accept joins this region with the one that made an invitation.
func (a *Admission) Accept(ctx context.Context, inv *pb.Invitation, w record.Writer) (*pb.Peer, error) {
	return a.accept(ctx, inv, [16]byte{}, w)
}

// accept is Accept. newKeys is the region that has new keys according to the operator, or zero.
func (a *Admission) accept(ctx context.Context, inv *pb.Invitation, newKeys [16]byte, w record.Writer) (*pb.Peer, error) {
	if inv.GetShare() != nil {
		return nil, fault.New(fault.Invalid, "the invitation shares tenants").WithHint("use it with `supercluster federation join`")
	}
	region, err := a.inviter(inv)
	if err != nil {
		return nil, err
	}
	if err := a.mayAccept(region, inv, newKeys == region); err != nil {
		return nil, err
	}
	if err := a.peers.confirmFormerKey(ctx, inv.GetReplacedKey(), newKeys == a.peers.self); err != nil {
		return nil, err
	}
	response, err := a.knock(ctx, region, inv, nil)
	if err != nil {
		return nil, err
	}
	doc, err := openDocument(response.GetRegion())
	if err != nil {
		return nil, err
	}
	if doc.GetId() != inv.GetRegionId() {
		return nil, fault.New(fault.Denied, "the responding region is %s, not %s", doc.GetId(), inv.GetRegionId())
	}
	if err := a.peers.fits(region, doc, newKeys == region); err != nil {
		return nil, err
	}
	if err := a.peers.admitPeer(ctx, region, doc, w); err != nil {
		return nil, err
	}
	a.judge(ctx, response.GetHead())
	return &pb.Peer{Region: doc, Fingerprints: a.here.Identity.Fingerprints(doc.GetCaCertificates())}, nil
}

// inviter checks an invitation, and returns the region that made it.
func (a *Admission) inviter(inv *pb.Invitation) ([16]byte, error) {
	var region [16]byte
	id, err := hex.DecodeString(inv.GetRegionId())
	if err != nil || len(id) != len(region) || len(inv.GetCaCertificates()) == 0 || len(inv.GetAddresses()) == 0 || len(inv.GetSecret()) == 0 {
		return region, fault.New(fault.Invalid, "the invitation is incomplete").WithHint("create a new invitation with `supercluster region peer invite`")
	}
	copy(region[:], id)
	if prints := a.here.Identity.Fingerprints(inv.GetCaCertificates()); len(prints) == 0 || prints[0] != inv.GetFingerprint() {
		return region, fault.New(fault.Denied, "the fingerprint in the invitation does not match its certificate: the invitation was modified")
	}
	// Whether its time is over says the region that made it: the clock of this one may be another.
	if region == a.here.Identity.RegionID {
		return region, fault.New(fault.Invalid, "the invitation was created by this region").
			WithHint("accept it in the other region")
	}
	return region, nil
}

// mayAccept judges the inviting region before the invitation is sent there: the answer uses the invitation up and makes this region a peer of the
// other one, so it is too late to refuse then. If the other region was renamed after it made the invitation, its new name is not checked.
func (a *Admission) mayAccept(region [16]byte, inv *pb.Invitation, newKeys bool) error {
	if p := a.peers.Find(region); p.hasCA() && sameCA(p.Doc.GetCaCertificates(), inv.GetCaCertificates()) == newKeys {
		if newKeys {
			return keysUnchanged(p.Doc.GetName())
		}
		return otherKeys(p)
	}
	return a.peers.checkName(inv.GetRegionId(), inv.GetRegion(), inv.GetShare() == nil)
}

// knock sends the invitation to the first of its addresses that answers, and returns the response of the inviting region.
func (a *Admission) knock(ctx context.Context, region [16]byte, inv *pb.Invitation, application *pb.MemberApplication) (*pb.JoinResponse, error) {
	var last error
	for _, address := range inv.GetAddresses() {
		response, reached, err := a.knockAt(ctx, region, address, inv, application)
		if err == nil {
			return response, nil
		}
		last = err
		if reached || link.TooOld(err) {
			return nil, err // it was refused: another server of the region says the same
		}
	}
	return nil, fault.Wrap(fault.Unavailable, last, "no server of the inviting region responded at %v", inv.GetAddresses()).
		WithHint("check that its federation port is reachable over UDP from this region")
}

// knockAt sends the invitation to one address. reached reports that a server of the region got it, so that trying others is useless.
func (a *Admission) knockAt(ctx context.Context, region [16]byte, address string, inv *pb.Invitation, application *pb.MemberApplication) (_ *pb.JoinResponse, reached bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, rpc.Timeout)
	defer cancel()
	c, err := a.dial(ctx, region, address)
	if err != nil {
		return nil, false, err
	}
	defer c.Close(nil)
	who, err := a.here.Identity.Claimed(c.TLS(), inv.GetCaCertificates())
	if err != nil || who.Region != region {
		return nil, true, fault.New(fault.Denied, "the server at %s does not belong to the inviting region", address)
	}
	s, err := c.Open(ctx, link.ClassCalls)
	if err != nil {
		return nil, false, err
	}
	defer s.Close()
	own, err := a.peers.signedDocument()
	if err != nil {
		return nil, false, err
	}
	request := &pb.JoinRequest{Secret: inv.GetSecret(), Region: own, Head: a.importedHead(region), Application: application}
	if p := a.peers.Find(region); p.hasCA() && !sameCA(p.Doc.GetCaCertificates(), inv.GetCaCertificates()) {
		request.ReplacedKey = p.Doc.GetFeedKey()
	}
	payload, err := local.Encode(request)
	if err != nil {
		return nil, false, err
	}
	answer, sent, err := rpc.Once(ctx, s, rpc.Join, payload)
	if err == nil {
		err = answer.Err
	}
	if err != nil {
		return nil, sent, err
	}
	out := &pb.JoinResponse{}
	if err := proto.Unmarshal(answer.Body, out); err != nil {
		return nil, true, fault.New(fault.Invalid, "the response to the invitation is malformed")
	}
	return out, true, nil
}
