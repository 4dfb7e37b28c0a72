package record

// LevelIncarnation is the feature level from which shown records of other regions have an incarnation, and from which
// channels are withdrawn.
const LevelIncarnation = 3

// LevelDocuments is the feature level from which a healing region restores channel documents from peers: SetChannel
// with a generation.
const LevelDocuments = 4

// LevelRaise is the feature level from which an operation raises the feature level of a region.
const LevelRaise = 5

// Level returns the lowest feature level that a replica needs to apply the operation.
func (op *Op) Level() uint32 {
	if op.HasRequestHashes() {
		return max(op.bodyLevel(), LevelSafeDefaults)
	}
	return op.bodyLevel()
}

func (op *Op) bodyLevel() uint32 {
	switch t := op.Type; {
	case t == OpRestored:
		return LevelSafeDefaults
	case t == OpHold || t == OpTransfer:
		return LevelSurvival
	case op.Txn != nil:
		return op.Txn.level(t)
	case op.Raise != nil:
		return max(op.Raise.Level, LevelRaise)
	case t == OpRecall || op.Place != nil && op.Place.State != 0 || op.usesDeferral():
		return LevelMoves
	case t >= OpSetQuota:
		return LevelHardened
	case op.Place != nil && op.Place.From != [16]byte{}:
		return LevelAdoption
	case op.SetChannel != nil && op.SetChannel.Channel.Generation > 0:
		return LevelDocuments
	case t == OpImport || t == OpReplace || t == OpBackfill || t == OpWithdraw || op.Peer != nil && op.Peer.Compare || !op.lastWriter().isZero():
		return LevelIncarnation
	case t >= OpPeer:
		return 2
	default:
		return 1
	}
}

// lastWriter returns the writer at the end of an operation.
func (op *Op) lastWriter() *Writer {
	switch {
	case op.Link != nil:
		return &op.Link.Writer
	case op.SetChannel != nil:
		return &op.SetChannel.Writer
	case op.Take != nil:
		return &op.Take.Writer
	case op.Mint != nil:
		return &op.Mint.Writer
	default:
		return &Writer{}
	}
}

// LevelNeeded returns the lowest feature level that a replica needs to apply the operations.
func LevelNeeded(ops []Op) uint32 {
	level := uint32(1)
	for i := range ops {
		level = max(level, ops[i].Level())
	}
	return level
}
