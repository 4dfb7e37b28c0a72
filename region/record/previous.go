package record

import "slices"

// DropRequestHashes makes an operation valid below LevelSafeDefaults, where a request ID matches every request.
func (op *Op) DropRequestHashes() {
	op.RequestHash = RequestHash{}
	if op.Recall == nil {
		return
	}
	op.Recall = &Recall{Requests: slices.Clone(op.Recall.Requests)}
	for i := range op.Recall.Requests {
		op.Recall.Requests[i].Hash = RequestHash{}
	}
}
