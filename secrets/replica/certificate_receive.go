package replica

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/valid"
)

// certificateOffer is what a peer sends for a name: it names this region, or is the origin of the copy.
type certificateOffer struct {
	origin   origin
	id, name string
	record   *pb.StoredSecretReplica
	// followed is set if the link accepts certificates and the record would arrive, so that a missing
	// one was withdrawn. filling is set while it may be missing temporarily.
	followed, filling bool
}

func (c *certificateStep) loadOffers(rows state.Reader) error {
	regions, err := state.Regions(rows)
	for i := 1; err == nil && i < len(regions) && valid.IsLabel(c.id.name); i++ { // the first is this region
		if !regions[i].Removed {
			err = c.loadOffer(rows, uint32(i+1), regions[i].ID)
		}
	}
	return err
}

func (c *certificateStep) loadOffer(rows state.Reader, alias uint32, region [16]byte) error {
	value, err := c.value(rows, record.KindCertificateReplica, alias)
	o := certificateOffer{id: hex.EncodeToString(region[:]), name: c.view.RegionLabel(alias, region), record: decode(value)}
	if err != nil || entryOf(o.record, c.cfg.Self) == nil && o.id != c.local.GetOrigin() {
		return err
	}
	tenant, linked, err1 := state.LinkedTenant(rows, alias, c.id.tenant)
	selector, err2 := state.ImportSelector(rows, alias)
	fill, err3 := state.FillOf(rows, region)
	arrives := value != nil
	err = state.EachFeedState(rows, alias, func(_ uint32, s *record.FeedState) error {
		doc, malformed := record.DecodeChannelDocument(s.Document)
		arrives = arrives || malformed == nil && carries(&doc.Channel, c.cfg.Self, c.feedKey(tenant))
		return nil
	})
	ceiling := c.view.Policy().Ceiling(c.id.tenant, o.id)
	o.followed = ceiling != nil && ceiling.AllowsAll(access.VerbPut, record.KindCertificate) && linked && arrives && selector.Picks(c.feedKey(tenant))
	o.origin, o.filling = c.originIn(region, tenant), fill.InProgress
	c.offers = append(c.offers, o)
	return cmp.Or(err1, err2, err3, err)
}

// succeeds reports whether a region has taken over the certificate from another one.
func (c *certificateStep) succeeds(home, former string) bool {
	for a := range c.view.Policy().Adoptions(c.id.tenant) {
		if a.Home() == home && home != former && slices.Contains(a.GetHomes(), former) &&
			slices.Contains(a.GetCertificates(), c.ref.Namespace+"/"+c.id.name) {
			return true
		}
	}
	return false
}

// receive creates, updates or removes the copy. Only its origin can withdraw it: a copy that is cut off
// in any other way is kept, because gateways serve it.
func (c *certificateStep) receive(ctx context.Context) error {
	at := slices.IndexFunc(c.offers, func(o certificateOffer) bool { return o.followed && (c.local == nil || o.id == c.local.GetOrigin()) })
	next := slices.IndexFunc(c.offers, func(o certificateOffer) bool { return o.followed && c.succeeds(o.id, c.local.GetOrigin()) })
	if next >= 0 {
		at = next
	}
	for i, o := range c.offers {
		if i != at && o.followed && !c.succeeds(cmp.Or(c.local.GetOrigin(), hex.EncodeToString(c.cfg.Self[:])), o.id) {
			c.problem = fmt.Sprintf("it hides the certificate of the same name from region %q", o.name)
		}
	}
	if at < 0 {
		if c.local.GetOrigin() != "" {
			c.problem = "the copy no longer follows its origin: delete it, or apply it with a key"
		}
		return nil
	}
	o := &c.offers[at]
	entry := entryOf(o.record, c.cfg.Self)
	switch {
	case o.filling:
		return errWaiting
	case entry == nil:
		return c.commit(ctx, "withdrawn by region "+o.name, c.set(record.KindCertificate, nil))
	}
	key, err := c.privateKey(ctx, o.record)
	if err != nil || !c.encryptedFor(key, o.record) {
		return err // the origin encrypts it once it has the published key
	}
	received := &pb.TLSCertificate{}
	if err := o.origin.open(o.record, 0, c.cfg.Self, key, received); err != nil {
		return err
	}
	chain, err := valid.PEM("certificate.chain", received.GetChain())
	if err != nil || chain == c.local.GetChain() && o.id == c.local.GetOrigin() {
		return err
	}
	w := write("")
	w.Secrets, w.NewID = c.cfg.CertificateKey, func() (id [16]byte) {
		_, _ = rand.Read(id[:]) // crypto/rand does not fail
		return id
	}
	value, err := registry.CertificateCopy(c.view, c.ref, o.id, received, w)
	if err != nil {
		return err
	}
	return c.commit(ctx, "copied from region "+o.name, c.set(record.KindCertificate, value))
}
