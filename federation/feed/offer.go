package feed

import (
	"encoding/binary"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
)

// Kept returns the signed document of a channel that a peer may no longer have, if it is newer than the one that the peer has; otherwise nil. A fenced region
// returns none, since its documents may be old. A removed peer gets none either, and keeps its copies.
func (s *Server) Kept(r state.Reader, peer, region [16]byte, channel uint32, generation uint64) ([]byte, error) {
	st, ok, err := s.channelState(r, region, channel)
	if err != nil || !ok || st.fence != record.FenceNone || st.document.MayHave(peer) || st.document.Suspends(peer) || st.document.Generation <= generation {
		return nil, err
	}
	return s.documentOf(&st, region), nil
}

// Offer is a channel as it is offered to a peer: its signed document and its newest signed head.
type Offer struct{ Document, Head []byte }

// Offers lists the channels of this region that a peer may have. A fenced region offers none.
func (s *Server) Offers(r state.Reader, peer [16]byte, now int64) ([]Offer, error) {
	f, found, err := state.ReadFederation(r)
	if err != nil || !found || f.Fence != record.FenceNone {
		return nil, err
	}
	docs, err := state.Channels(r)
	if err != nil {
		return nil, err
	}
	var all []Offer
	for i := range docs {
		if !docs[i].Admits(peer) {
			continue
		}
		head, err := state.OwnHead(r, s.Self, &docs[i])
		if err != nil {
			return nil, err
		}
		doc := record.ChannelDocument{Region: s.Self, Channel: docs[i]}
		doc.Signature = s.Sign(doc.Signed())
		all = append(all, Offer{record.AppendChannelDocument(nil, &doc), s.sign(head, now)})
	}
	return all, nil
}

// AppendOffer appends an encoded offer.
func AppendOffer(dst []byte, o Offer) []byte {
	return AppendSized(AppendSized(dst, o.Document), o.Head)
}

// DecodeOffers decodes a list of offers. They share the memory of b.
func DecodeOffers(b []byte) (all []Offer, err error) {
	for len(b) > 0 {
		var o Offer
		for _, part := range []*[]byte{&o.Document, &o.Head} {
			var ok bool
			if *part, b, ok = CutSized(b); !ok {
				return nil, fault.New(fault.Invalid, "a peer sent malformed offers")
			}
		}
		all = append(all, o)
	}
	return all, nil
}

// OfferedBy returns the channels of one region among some offers.
func OfferedBy(region [16]byte, offers []Offer) map[uint32]bool {
	offered := map[uint32]bool{}
	for i := range offers {
		if head, err := record.DecodeFeedHead(offers[i].Head); err == nil && head.Region == region {
			offered[head.Channel] = true
		}
	}
	return offered
}

// MaxShown bounds the heads in one call by which a peer sends a region what that has signed.
const MaxShown = 1024

// AppendSized appends bytes after their length as a varint.
func AppendSized(dst, b []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(b))), b...)
}

// CutSized splits off the first bytes that AppendSized wrote. It is false if b does not begin with such.
func CutSized(b []byte) (first, rest []byte, ok bool) {
	size, n := binary.Uvarint(b)
	if n <= 0 || size > uint64(len(b)-n) {
		return nil, nil, false
	}
	return b[n : n+int(size)], b[n+int(size):], true
}

// A wish restricts the offers of relayed channels. It is relayWish and then, for each region, its id, the newest incarnation that the caller knows, and 1 if
// its channels shall be offered. Without the 1 they are offered only in a newer incarnation. A call without a wish gets all offers.
const (
	relayWish     uint8 = 1
	relayWishSize       = 16 + 8 + 1
)

// NewWish returns a wish without regions.
func NewWish() []byte { return []byte{relayWish} }

// AppendWish appends a region to a wish.
func AppendWish(dst []byte, region [16]byte, incarnation uint64, wanted bool) []byte {
	dst = binary.BigEndian.AppendUint64(append(dst, region[:]...), incarnation)
	if wanted {
		return append(dst, 1)
	}
	return append(dst, 0)
}

// Unwanted decodes a wish. It returns the regions whose channels shall not be offered up to an incarnation.
func Unwanted(wish []byte) map[[16]byte]uint64 {
	if len(wish) == 0 || wish[0] != relayWish {
		return nil
	}
	upTo := map[[16]byte]uint64{}
	for rest := wish[1:]; len(rest) >= relayWishSize; rest = rest[relayWishSize:] {
		if rest[24] == 0 {
			upTo[[16]byte(rest[:16])] = binary.BigEndian.Uint64(rest[16:])
		}
	}
	return upTo
}
