package record

import "encoding/binary"

// Row numbers in SpaceRetained.
const (
	retainedMark     = 1
	retainedLink     = 2
	retainedDocument = 3
	retainedAdoption = 4
	retainedDeferred = 5
)

// Retention marks an imported record that stays in force although it is no longer imported. The
// next change of the record removes the mark.
type Retention struct {
	// Alias is the region that wrote the record. If it is 0, the record is not retained yet, and the
	// row only holds DeletedBy.
	Alias uint32
	// Tenant and Namespace are the names under which that region exported the record.
	Tenant    [16]byte
	Namespace string
	// Incarnation is the incarnation of that region when the retention began.
	Incarnation uint64
	// Generation is set if the record was missing from a snapshot. It is the generation that the
	// channel had before the snapshot.
	Generation uint64
	// DeletedBy is a region that deleted its record of this name while it was not the home here.
	DeletedBy uint32
}

// RetentionPrefix returns the prefix of the keys of all marks.
func RetentionPrefix() []byte { return []byte{SpaceRetained, retainedMark} }

// AppendRetentionName appends the prefix of the marks with a kind and name, in all namespaces.
func AppendRetentionName(dst []byte, kind Kind, name string) []byte {
	dst = binary.BigEndian.AppendUint16(append(dst, SpaceRetained, retainedMark), uint16(kind))
	return append(appendEscaped(dst, name), escapeByte, terminatorByte)
}

// AppendRetentionKey appends the key of the mark of a placed record.
func AppendRetentionKey(dst []byte, k Key) []byte {
	dst = binary.BigEndian.AppendUint32(AppendRetentionName(dst, k.Kind, k.Name), k.Tenant)
	return binary.BigEndian.AppendUint32(dst, k.Namespace)
}

// DecodeRetentionKey returns the key of the record that a mark belongs to.
func DecodeRetentionKey(b []byte) (Key, error) {
	name, rest, err := decodeName(b[min(4, len(b)):])
	if err != nil || len(rest) != 8 {
		return Key{}, errCorrupt("not a retention key")
	}
	return Key{
		Shard: ShardData, Tenant: binary.BigEndian.Uint32(rest), Namespace: binary.BigEndian.Uint32(rest[4:]),
		Kind: Kind(binary.BigEndian.Uint16(b[2:])), Name: name,
	}, nil
}

// AppendRetention appends the value of a mark.
func AppendRetention(dst []byte, r *Retention) []byte {
	dst = binary.AppendUvarint(append(dst, rowFormat), uint64(r.Alias))
	dst = appendString(append(dst, r.Tenant[:]...), r.Namespace)
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, r.Incarnation), r.Generation)
	return binary.AppendUvarint(dst, uint64(r.DeletedBy))
}

// DecodeRetention reads the value of a mark.
func DecodeRetention(b []byte) (Retention, error) {
	c, err := rowCursor(b, "retention")
	if err != nil {
		return Retention{}, err
	}
	r := Retention{
		Alias: c.uint32(), Tenant: c.id(), Namespace: c.string(), Incarnation: c.uint64(), Generation: c.uint64(),
		DeletedBy: c.uint32(),
	}
	return r, c.endOf("retention", len(b))
}

// AppendFormerLinkKey appends the key of the row that holds the 16-byte ID of the remote tenant
// that was last unlinked from a local tenant.
func AppendFormerLinkKey(dst []byte, alias, tenant uint32) []byte {
	return appendFeedPrefix(append(dst, SpaceRetained, retainedLink), alias, tenant)
}

// AppendFormerPeerKey appends the key of the row that holds the last document of a removed peer.
func AppendFormerPeerKey(dst []byte, alias uint32) []byte {
	return binary.BigEndian.AppendUint32(append(dst, SpaceRetained, retainedDocument), alias)
}

// HiddenAdoption is an adoption from a removed or unlinked home that a remap has yet to carry out.
type HiddenAdoption struct {
	Remote            [16]byte // the tenant in the former home
	Tenant, Namespace uint32
	Prefix            string
	Revision          uint64 // of the data shard when the adoption began
}

// AppendHiddenAdoptionsKey appends the key of the row with the pending adoptions of a channel.
func AppendHiddenAdoptionsKey(dst []byte, alias, channel uint32) []byte {
	return appendFeedPrefix(append(dst, SpaceRetained, retainedAdoption), alias, channel)
}

// AppendHiddenAdoptions appends the value of that row.
func AppendHiddenAdoptions(dst []byte, all []HiddenAdoption) []byte {
	dst = binary.AppendUvarint(append(dst, rowFormat), uint64(len(all)))
	for _, a := range all {
		dst = binary.AppendUvarint(append(dst, a.Remote[:]...), uint64(a.Tenant))
		dst = appendString(binary.AppendUvarint(dst, uint64(a.Namespace)), a.Prefix)
		dst = binary.AppendUvarint(dst, a.Revision)
	}
	return dst
}

// DecodeHiddenAdoptions reads the value of that row.
func DecodeHiddenAdoptions(b []byte) ([]HiddenAdoption, error) {
	c, err := rowCursor(b, "adoptions")
	if err != nil {
		return nil, err
	}
	all := make([]HiddenAdoption, c.count(16+4))
	for i := range all {
		all[i] = HiddenAdoption{Remote: c.id(), Tenant: c.uint32(), Namespace: c.uint32(), Prefix: c.string(), Revision: c.uint64()}
	}
	return all, c.endOf("adoptions", len(b))
}

// Imported reports whether the version was written by another region.
func (h *VersionHead) Imported() bool { return h.flags&rowOrigin != 0 }
