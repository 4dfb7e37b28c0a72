package replica

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
)

// certificateStep is one attempt to reconcile a certificate in both directions.
type certificateStep struct {
	*Runner
	id   secretID
	ref  registry.Ref
	view *registry.View
	// local is the certificate of the name in this region, or nil.
	local    *pb.TLSCertificate
	revision uint64
	space    *record.FederatedNamespace // nil if the namespace is not federated
	healing  bool
	// replaced is set if a certificate that the restored backup did not share was deleted or replaced since.
	replaced bool

	// digest is the hash of replica as this region wrote it, followed by that of the certificate. Healing
	// recovers only the replica, so a mismatch shows that the peers have a newer one.
	replica, digest []byte
	recipients      []recipient
	offers          []certificateOffer
	problem         string
}

func (r *Runner) certificate(ctx context.Context, id secretID, ref registry.Ref) (outcome, error) {
	c := &certificateStep{Runner: r, id: id, ref: ref, view: r.cfg.Views.View()}
	if m, ok := c.view.Certificate(ref.NamespaceKey, id.name); ok {
		c.local, c.revision = m.Message, m.ModifyRevision
	}
	if err := state.Read(r.cfg.Region, c.load); err != nil {
		return outcome{}, err
	}
	out := outcome{recorded: len(c.local.GetRegions())+len(c.local.GetOrigin())+len(c.replica)+len(c.digest)+len(c.offers) > 0}
	if !out.recorded {
		return out, nil
	}
	if c.healing {
		return out, errWaiting
	}
	err := errors.Join(c.send(ctx), c.receive(ctx))
	if err != nil && !transient(err) {
		c.problem = cause(err)
	}
	if c.problem != "" {
		out.problem = problem{reasonCertificate, c.problem}
	}
	return out, err
}

func (c *certificateStep) key(kind record.Kind, alias uint32) record.Key {
	k := c.id.key()
	if k.Kind, k.Scope = kind, alias; kind == record.KindReplicaDigest {
		k.Name = "certificate/" + k.Name
	}
	return k
}

func (c *certificateStep) value(rows state.Reader, kind record.Kind, alias uint32) ([]byte, error) {
	rec, found, err := state.Get(rows, c.key(kind, alias), 0)
	if !found {
		return nil, err
	}
	return bytes.Clone(rec.Value), err
}

func (c *certificateStep) feedKey(tenant [16]byte) *record.FeedKey {
	return &record.FeedKey{Tenant: tenant, Namespace: c.ref.Namespace, Kind: record.KindCertificateReplica, Regional: true, Name: c.id.name}
}

// originIn identifies the certificate for encryption. No secret has such a name.
func (c *certificateStep) originIn(home, tenant [16]byte) origin {
	return origin{home, tenant, c.ref.Namespace, "\x00certificate/" + c.id.name}
}

func (c *certificateStep) load(rows state.Reader) error {
	space, federated, err := state.ReadFederated(rows, c.id.tenant, c.id.namespace)
	if err != nil || !federated {
		c.problem = "its namespace " + notFederated
		return err
	}
	federation, _, err1 := state.ReadFederation(rows)
	channels, err2 := state.Channels(rows)
	replica, err3 := c.value(rows, record.KindCertificateReplica, record.ScopeRegion)
	digest, err4 := c.value(rows, record.KindReplicaDigest, record.ScopeRegion)
	c.space, c.healing, c.replica, c.digest = space, federation.Fence == record.FenceHealing, replica, digest
	for _, id := range c.local.GetRegions() {
		var to recipient               // a former peer stays listed, so that it does not see a withdrawal
		raw, _ := hex.DecodeString(id) // registry.PeerIDs wrote it
		copy(to.id[:], raw)
		if peer, known := c.view.RegionNamed(id); known {
			if to = newRecipient(peer.ID, peer.Region.GetSecretsKey(), peer.Region.GetFormerSecretsKeys()...); to.key == nil {
				c.problem = fmt.Sprintf("region %q must accept shared access, and %s", peer.Name, noKey)
			}
			if !slices.ContainsFunc(channels, func(ch record.Channel) bool { return carries(&ch, peer.ID, c.feedKey(space.Tenant)) }) {
				c.problem = fmt.Sprintf("no config channel carries it to region %q: select `certificate-replica`", peer.Name)
			}
		}
		c.recipients = append(c.recipients, to)
	}
	return cmp.Or(err1, err2, err3, err4, c.loadReplaced(rows, federation.FencedAt), c.loadOffers(rows))
}

// loadReplaced reads the history of a certificate whose replica has no digest to compare with. It
// compares chains, because encrypting the key again also writes a version.
func (c *certificateStep) loadReplaced(rows state.Reader, restored int64) error {
	if c.replica == nil || c.digest != nil || c.local.GetOrigin() != "" {
		return nil
	}
	versions, err := state.History(rows, c.key(record.KindCertificate, record.ScopeRegion), 0)
	if err != nil || len(versions) == 0 || versions[0].Attributes.Writer.Time <= restored {
		return err
	}
	old := &pb.TLSCertificate{}
	if i := slices.IndexFunc(versions, func(r record.Record) bool { return r.Attributes.Writer.Time <= restored }); i >= 0 {
		err = proto.Unmarshal(versions[i].Value, old)
	}
	c.replaced = c.local == nil || c.local.GetChain() != old.GetChain()
	return err
}

func carries(ch *record.Channel, region [16]byte, k *record.FeedKey) bool {
	return ch.Class == record.ClassConfig && ch.MayHave(region) && ch.Selector.Picks(k)
}

func hashOf(value []byte) []byte {
	if value == nil {
		return nil
	}
	sum := sha256.Sum256(value)
	return sum[:]
}

// send updates the replica of a certificate of this region.
func (c *certificateStep) send(ctx context.Context) error {
	var contents []byte           // the chain determines the key
	if c.local.GetChain() == "" { // the CA has not issued it yet
		c.recipients = nil
	}
	if len(c.recipients) > 0 {
		contents = hashOf(fmt.Appendf(nil, "%q %q", c.local.GetChain(), c.local.GetRegions()))
	}
	sent, unchanged := c.digest[:len(c.digest)/2], !c.replaced && bytes.Equal(c.digest[len(c.digest)/2:], contents)
	rec := decode(c.replica)
	switch {
	case unchanged && !bytes.Equal(sent, hashOf(c.replica)):
		advice := "apply its current version"
		if c.local.GetAcme() != nil {
			advice = "change `acme.reissue` to order a new certificate"
		}
		c.problem = "it was changed or withdrawn after the restored backup, so the copies are left as they are: " + advice
		return nil
	case unchanged && addressedTo(rec, c.recipients):
		return nil
	case contents == nil:
		return c.store(ctx, nil, nil)
	}
	key, err := registry.OpenKey(c.cfg.CertificateKey, c.ref.NamespaceKey, c.local)
	var value []byte
	if err == nil {
		value, err = c.originIn(c.cfg.Self, c.space.Tenant).seal(&pb.StoredSecretReplica{}, 0, &pb.TLSCertificate{Chain: c.local.GetChain(), Key: key}, c.recipients)
	}
	if err == nil {
		return c.store(ctx, value, contents)
	}
	// Withdrawing a region requires no key.
	before := len(rec.GetRecipients())
	rec.Recipients = slices.DeleteFunc(rec.Recipients, func(r *pb.StoredSecretRecipient) bool {
		return !slices.Contains(c.local.GetRegions(), hex.EncodeToString(r.GetRegion()))
	})
	if value, failure := proto.Marshal(rec); failure == nil && len(rec.GetRecipients()) < before {
		return cmp.Or(c.store(ctx, value, make([]byte, sha256.Size)), err)
	}
	return err
}

// store writes the replica and its digest, or deletes them for a nil value.
func (c *certificateStep) store(ctx context.Context, value, contents []byte) error {
	return c.commit(ctx, "", c.set(record.KindCertificateReplica, value), c.set(record.KindReplicaDigest, append(hashOf(value), contents...)))
}

func (c *certificateStep) set(kind record.Kind, value []byte) record.TxnOp {
	if value == nil {
		return record.TxnOp{Type: record.TxnDelete, Key: c.key(kind, record.ScopeRegion)}
	}
	return record.TxnOp{Type: record.TxnPut, Key: c.key(kind, record.ScopeRegion), Value: value}
}

// commit changes records unless the certificate has changed.
func (c *certificateStep) commit(ctx context.Context, message string, ops ...record.TxnOp) error {
	guard := record.Compare{Key: c.key(record.KindCertificate, record.ScopeRegion), Target: record.CompareModifyRevision, Operator: record.CompareEqual, Number: c.revision}
	return c.propose(ctx, record.Op{Type: record.OpTxn, Tenant: c.id.tenant, Txn: &record.Txn{
		Shard: record.ShardData, Compare: []record.Compare{guard}, Then: ops, Writer: write(message).Writer,
	}})
}

// certificateProblems counts the certificates with a problem, and describes one. The caller holds the lock.
func (t *term) certificateProblems() []*pb.FederationProblem {
	var first *pb.FederationProblem
	for id, o := range t.tracked {
		if o.problem.reason != reasonCertificate {
			continue
		}
		in, _ := t.cfg.Views.View().NamespaceNamed(id.tenant, id.namespace)
		if command := fmt.Sprintf("supercluster get certificate %s --tenant %s -n %s", id.name, in.Tenant, in.Namespace); first == nil || command < first.GetCommand() {
			first = &pb.FederationProblem{
				Code: "certificate-unsynced", Command: command,
				Summary: fmt.Sprintf("%d of the shared certificates cannot be kept in sync; %q: %s", t.problems[reasonCertificate], id.name, o.problem.text),
			}
		}
	}
	if first == nil {
		return nil
	}
	return []*pb.FederationProblem{first}
}
