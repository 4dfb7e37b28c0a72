package record

import "encoding/binary"

// Peer adds or removes a peer region. Value is the record that describes it.
type Peer struct {
	RegionID [16]byte
	Removed  bool
	Value    []byte
	Writer   Writer
	Trace    Trace
	// With Compare, the operation is applied only if the record that describes the region is at Revision (0: does not
	// exist). So concurrent changes of one document do not undo each other.
	Compare  bool
	Revision uint64
}

// Link shows the records of another region's tenant under a tenant of this one. Tenant 0 ends that.
type Link struct {
	RegionID [16]byte
	Remote   [16]byte
	Tenant   uint32
	Writer   Writer // zero if nobody is recorded, also below
}

// SetChannel creates or changes a channel of this region. ID 0 creates one. Apply sets the generation. Channels are
// never deleted; an unused one gets a selector that matches little.
type SetChannel struct {
	Channel Channel
	Writer  Writer
}

// Take sets which of another region's records are shown here.
type Take struct {
	RegionID [16]byte
	Selector Selector
	Writer   Writer
}

// Backfill is one step of a backfill of an own channel, or of a remap of an imported one: it checks at most Limit
// records, starting at From.
type Backfill struct {
	RegionID [16]byte
	Channel  uint32
	Step     uint64
	From     []byte
	Limit    uint32
	// Hide lists results of AppendDeferredCopy. If it is set, the operation only hides those copies.
	Hide [][]byte
}

// Import imports records from another region's channel, or only a newer head at the same position. It is applied as a
// whole, if the channel's position here is From.
type Import struct {
	RegionID [16]byte
	Channel  uint32
	From     FeedPosition
	Records  [][]byte // encoded FeedRecords
	Head     []byte   // signed head after the records
	Document []byte   // the channel's signed document, if it changed
	// Defer keeps each placed record that leaves the channel visible, as a DeferredCopy.
	Defer bool
}

// FeedItem is a live record in a snapshot of a channel.
type FeedItem struct {
	Key   []byte
	Entry []byte
}

// Replace is one chunk of a snapshot of another region's channel: its live records with From <= key < To are exactly
// Items. An empty To is the end. The first chunk has an empty From.
type Replace struct {
	RegionID [16]byte
	Channel  uint32
	Target   []byte // signed head of the snapshot
	From, To []byte
	Items    []FeedItem
	Document []byte
	Defer    bool // as in Import
}

// SetFence pauses exports, since the region runs on old data (healing) or another copy of it is running (clone).
// Proof is a head that the region signed and that does not belong to its history. Apply checks that again, since the
// proposer's state may have been behind.
type SetFence struct {
	Fence  Fence
	Proof  []byte
	Reason string
}

// Mint starts a new incarnation and ends a fence. Operator is set if a person requested it.
type Mint struct {
	Incarnation uint64 // incarnation of the region when it was requested
	Seen        uint64
	Operator    bool
	Writer      Writer
}

// TrimFeed removes the oldest records from the log of a channel, up to and including a sequence.
type TrimFeed struct {
	RegionID [16]byte
	Channel  uint32
	Through  uint64
}

// Withdraw removes the records of another region's channel whose audience does not include this region any more.
type Withdraw struct {
	RegionID [16]byte
	Channel  uint32
	Document []byte // the signed document with the new audience
}

func appendFeedOp(dst []byte, op *Op) ([]byte, bool) {
	switch {
	case op.Type == OpPeer && op.Peer != nil:
		return appendPeer(dst, op.Peer), true
	case op.Type == OpLink && op.Link != nil:
		b := op.Link
		dst = binary.AppendUvarint(append(append(dst, b.RegionID[:]...), b.Remote[:]...), uint64(b.Tenant))
		return appendLastWriter(dst, &b.Writer), true
	case op.Type == OpPlace && op.Place != nil:
		return appendPlace(dst, op.Place), true
	case op.Type == OpSetChannel && op.SetChannel != nil:
		return appendLastWriter(appendChannel(dst, &op.SetChannel.Channel), &op.SetChannel.Writer), true
	case op.Type == OpTake && op.Take != nil:
		dst = appendSelector(append(dst, op.Take.RegionID[:]...), op.Take.Selector)
		return appendLastWriter(dst, &op.Take.Writer), true
	case op.Type == OpBackfill && op.Backfill != nil:
		return appendBackfill(dst, op.Backfill), true
	case op.Type == OpImport && op.Import != nil:
		return appendImport(dst, op.Import), true
	case op.Type == OpReplace && op.Replace != nil:
		return appendReplace(dst, op.Replace), true
	case op.Type == OpFence && op.SetFence != nil:
		b := op.SetFence
		return appendString(appendBytes(append(dst, byte(b.Fence)), b.Proof), b.Reason), true
	case op.Type == OpMint && op.Mint != nil:
		dst = binary.AppendUvarint(dst, op.Mint.Incarnation)
		dst = append(binary.AppendUvarint(dst, op.Mint.Seen), flag(op.Mint.Operator, 1))
		return appendLastWriter(dst, &op.Mint.Writer), true
	case op.Type == OpTrimFeed && op.TrimFeed != nil:
		return binary.AppendUvarint(appendChannelName(dst, op.TrimFeed.RegionID, op.TrimFeed.Channel), op.TrimFeed.Through), true
	case op.Type == OpWithdraw && op.Withdraw != nil:
		return appendBytes(appendChannelName(dst, op.Withdraw.RegionID, op.Withdraw.Channel), op.Withdraw.Document), true
	case op.Type == OpRecall && op.Recall != nil:
		return appendRecall(dst, op.Recall), true
	}
	return dst, false
}

// appendLastWriter appends a writer at the end of an operation that had none before level 3. It omits a zero one.
func appendLastWriter(dst []byte, w *Writer) []byte {
	if w.isZero() {
		return dst
	}
	return appendWriter(dst, w)
}

func (c *cursor) lastWriter() Writer {
	if len(c.b) == 0 {
		return Writer{}
	}
	return c.writer()
}

func appendChannelName(dst []byte, region [16]byte, channel uint32) []byte {
	return binary.AppendUvarint(append(dst, region[:]...), uint64(channel))
}

func appendPeer(dst []byte, b *Peer) []byte {
	dst = append(append(dst, b.RegionID[:]...), flag(b.Removed, 1))
	dst = appendWriter(appendBytes(dst, b.Value), &b.Writer)
	dst = appendOptionalTrace(dst, &b.Trace)
	if b.Compare {
		dst = binary.AppendUvarint(dst, b.Revision)
	}
	return dst
}

func appendBackfill(dst []byte, b *Backfill) []byte {
	dst = appendChannelName(dst, b.RegionID, b.Channel)
	dst = appendBytes(binary.AppendUvarint(dst, b.Step), b.From)
	dst = binary.AppendUvarint(dst, uint64(b.Limit))
	for _, c := range b.Hide {
		dst = appendBytes(dst, c)
	}
	return dst
}

func appendImport(dst []byte, b *Import) []byte {
	dst = appendPosition(appendChannelName(dst, b.RegionID, b.Channel), &b.From)
	dst = binary.AppendUvarint(dst, uint64(len(b.Records)))
	for _, r := range b.Records {
		dst = appendBytes(dst, r)
	}
	return appendDefer(appendBytes(appendBytes(dst, b.Head), b.Document), b.Defer)
}

func appendReplace(dst []byte, b *Replace) []byte {
	dst = appendBytes(appendChannelName(dst, b.RegionID, b.Channel), b.Target)
	dst = appendBytes(appendBytes(dst, b.From), b.To)
	dst = binary.AppendUvarint(dst, uint64(len(b.Items)))
	for i := range b.Items {
		dst = appendBytes(appendBytes(dst, b.Items[i].Key), b.Items[i].Entry)
	}
	return appendDefer(appendBytes(dst, b.Document), b.Defer)
}

// feedOp decodes the body of an operation of federation; false if it is none.
func (c *cursor) feedOp(op *Op) (ok bool, err error) {
	switch op.Type {
	case OpPeer:
		op.Peer = &Peer{RegionID: c.id(), Removed: c.uint8() != 0, Value: c.bytes(), Writer: c.writer(), Trace: c.optionalTrace()}
		if op.Peer.Compare = len(c.b) > 0; op.Peer.Compare {
			op.Peer.Revision = c.uint64()
		}
	case OpLink:
		op.Link = &Link{RegionID: c.id(), Remote: c.id(), Tenant: c.uint32(), Writer: c.lastWriter()}
	case OpPlace:
		op.Place = c.placeOp()
	case OpSetChannel:
		op.SetChannel = &SetChannel{}
		if op.SetChannel.Channel, err = c.channel(); err == nil {
			op.SetChannel.Writer = c.lastWriter()
		}
	case OpTake:
		op.Take = &Take{RegionID: c.id(), Selector: c.selector(), Writer: c.lastWriter()}
	case OpBackfill:
		op.Backfill = &Backfill{RegionID: c.id(), Channel: c.uint32(), Step: c.uint64(), From: c.bytes(), Limit: c.uint32()}
		for len(c.b) > 0 && !c.bad {
			op.Backfill.Hide = append(op.Backfill.Hide, c.bytes())
		}
	case OpImport:
		op.Import = c.importOp()
	case OpReplace:
		op.Replace = c.replaceOp()
	case OpFence:
		op.SetFence = &SetFence{Fence: Fence(c.uint8()), Proof: c.bytes(), Reason: c.string()}
	case OpMint:
		op.Mint = &Mint{Incarnation: c.uint64(), Seen: c.uint64(), Operator: c.uint8() != 0, Writer: c.lastWriter()}
	case OpTrimFeed:
		op.TrimFeed = &TrimFeed{RegionID: c.id(), Channel: c.uint32(), Through: c.uint64()}
	case OpWithdraw:
		op.Withdraw = &Withdraw{RegionID: c.id(), Channel: c.uint32(), Document: c.bytes()}
	case OpRecall:
		op.Recall = c.recallOp()
	default:
		return false, nil
	}
	return true, err
}

func (c *cursor) importOp() *Import {
	b := &Import{RegionID: c.id(), Channel: c.uint32(), From: c.position()}
	if n := c.count(1); n > 0 {
		b.Records = make([][]byte, n)
	}
	for i := range b.Records {
		b.Records[i] = c.bytes()
	}
	b.Head, b.Document, b.Defer = c.bytes(), c.bytes(), c.deferFlag()
	return b
}

func (c *cursor) replaceOp() *Replace {
	b := &Replace{RegionID: c.id(), Channel: c.uint32(), Target: c.bytes(), From: c.bytes(), To: c.bytes()}
	if n := c.count(2); n > 0 {
		b.Items = make([]FeedItem, n)
	}
	for i := range b.Items {
		b.Items[i] = FeedItem{Key: c.bytes(), Entry: c.bytes()}
	}
	b.Document, b.Defer = c.bytes(), c.deferFlag()
	return b
}

// Carries reports whether the operation contains data of another region. Its entry may be larger.
func (op *Op) Carries() bool { return op.Type == OpImport || op.Type == OpReplace }

// Alone reports whether the operation must be alone in its entry. It may create any number of revisions in any shard,
// but a dedupe window records only whether an operation increased the revision by one.
func (op *Op) Alone() bool {
	return op.Carries() || op.Type == OpBackfill || op.Type == OpAdvance || op.Type == OpRestored
}

// FeedBytes returns an upper estimate of the encoded size of a federation operation's variable parts, in bytes.
func (op *Op) FeedBytes() int {
	const overhead = 512
	size := 0
	switch {
	case op.Import != nil:
		size = overhead + len(op.Import.Head) + len(op.Import.Document)
		for _, r := range op.Import.Records {
			size += binary.MaxVarintLen32 + len(r)
		}
	case op.Replace != nil:
		size = overhead + len(op.Replace.Target) + len(op.Replace.From) + len(op.Replace.To) + len(op.Replace.Document)
		for i := range op.Replace.Items {
			size += 2*binary.MaxVarintLen32 + len(op.Replace.Items[i].Key) + len(op.Replace.Items[i].Entry)
		}
	case op.Peer != nil:
		size = overhead + len(op.Peer.Value) + op.Peer.Writer.bytes()
	case op.Place != nil:
		size = overhead + len(op.Place.From) + len(op.Place.Value) + len(op.Place.Prefix) + len(op.Place.Name) + op.Place.Writer.bytes()
	case op.Take != nil:
		size = overhead + selectorBytes(op.Take.Selector) + op.Take.Writer.bytes()
	case op.SetChannel != nil:
		c := &op.SetChannel.Channel
		size = overhead + len(c.Name) + selectorBytes(c.Selector) + 16*len(c.Audience) + op.SetChannel.Writer.bytes()
	case op.Backfill != nil:
		size = overhead + len(op.Backfill.From)
		for _, c := range op.Backfill.Hide {
			size += binary.MaxVarintLen32 + len(c)
		}
	case op.Link != nil || op.Mint != nil:
		size = overhead + op.lastWriter().bytes()
	case op.Withdraw != nil:
		size = overhead + len(op.Withdraw.Document)
	case op.Recall != nil:
		size = overhead + len(op.Recall.Requests)*(MaxRequestID+maxRequestHashSize+2*binary.MaxVarintLen64)
	case op.SetFence != nil:
		size = overhead + len(op.SetFence.Proof) + len(op.SetFence.Reason)
	}
	return size
}

// bytes returns the size of a writer's texts.
func (w *Writer) bytes() int { return len(w.Actor) + len(w.Message) }

func selectorBytes(s Selector) int {
	size := 0
	for i := range s {
		size += 64 + len(s[i].Namespace) + len(s[i].Name)
	}
	return size
}

// MaxBytes returns the maximum size of an entry with the operations, in bytes.
func MaxBytes(ops []Op) int {
	if len(ops) == 1 && (ops[0].Carries() || ops[0].Transfer != nil || ops[0].Txn != nil && ops[0].Txn.Extended()) {
		return MaxImportBytes
	}
	return MaxEntryBytes
}
