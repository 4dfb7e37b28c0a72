package node

import "supercluster/region/record"

// fifo holds operations in the order in which they are proposed.
type fifo struct {
	ops   []*pending
	head  int
	bytes int
}

func (q *fifo) len() int { return len(q.ops) - q.head }

func (q *fifo) push(p *pending) {
	q.ops = append(q.ops, p)
	q.bytes += p.size
}

func (q *fifo) pushFront(ps []*pending) {
	rest := q.ops[q.head:]
	q.ops = append(append(make([]*pending, 0, len(ps)+len(rest)), ps...), rest...)
	q.head = 0
	for _, p := range ps {
		q.bytes += p.size
	}
}

func (q *fifo) pop() *pending {
	p := q.ops[q.head]
	q.ops[q.head] = nil
	q.head++
	q.bytes -= p.size
	if q.head == len(q.ops) {
		q.ops, q.head = q.ops[:0], 0
	} else if q.head > 1024 && q.head > len(q.ops)/2 {
		n := copy(q.ops, q.ops[q.head:])
		clear(q.ops[n:])
		q.ops, q.head = q.ops[:n], 0
	}
	return p
}

// take moves what fits into one group to ops, and drops operations whose callers left.
func (q *fifo) take(ops []*pending) []*pending {
	bytes := 0
	for q.len() > 0 && len(ops) < maxGroupOps {
		next := q.ops[q.head]
		alone := next.op.Alone()
		if len(ops) > 0 && (alone || bytes+next.size > maxGroupBytes) {
			break
		}
		q.pop()
		if next.state.CompareAndSwap(opQueued, opGrouped) {
			ops = append(ops, next)
			bytes += next.size
			if alone {
				break
			}
		}
	}
	return ops
}

// waiting gives all operations, also those whose callers left. It is valid until the next change.
func (q *fifo) waiting() []*pending { return q.ops[q.head:] }

func (q *fifo) takeAll() []*pending {
	all := q.ops[q.head:]
	*q = fifo{}
	return all
}

// readCost is what an operation's size grows by for each record that it returns. So few such operations share a group: a value
// has up to 1 MiB, and record.MaxEntryReadBytes bounds what a group returns. maxReadCost is for a transaction that returns as
// much as one may.
const (
	readCost    = maxGroupBytes / 8
	maxReadCost = readCost * record.MaxReadBytes / (1 << 20)
)

// opSize is what an operation takes of maxGroupBytes: at least its encoded size, and the cost of what it returns and
// scans. That cost never makes an operation too large for the log.
func opSize(op *record.Op) int {
	size := encodedSize(op)
	if op.Txn == nil || size >= record.MaxEntryBytes {
		return size
	}
	cost := max(costOfReads(op.Txn.Then), costOfReads(op.Txn.Else)) // one of them runs
	if op.Txn.Extended() {
		cost += min(heavySteps(op.Txn)*heavyStepCost, maxGroupBytes)
	}
	return min(size+cost, record.MaxEntryBytes)
}

// heavyStepCost is what an operation's size grows by for each heavy step. A group therefore has few of them, or a single
// transaction, whose work the state machine limits. No transaction is rejected because of the others in its group.
const heavyStepCost = maxGroupBytes / 16

// heavySteps counts the steps of a transaction whose work depends on the stored keys and not on the size of the request.
func heavySteps(t *record.Txn) (n int) {
	for i := range t.Compare {
		if c := &t.Compare[i]; c.Ranged || c.Target == record.CompareLock {
			n++
		}
	}
	return n + max(heavyOps(t.Then), heavyOps(t.Else))
}

func heavyOps(list []record.TxnOp) (n int) {
	for i := range list {
		switch op := &list[i]; {
		case op.Type == record.TxnNested:
			n += heavySteps(op.Txn)
		case op.Type == record.TxnDeleteRange || op.Type == record.TxnRange || op.IgnoreValue || op.Verb == record.StepDeleteTree:
			n++
		}
	}
	return n
}

// costOfReads is the cost of the records that a list of operations returns.
func costOfReads(list []record.TxnOp) int {
	cost := 0
	for i := range list {
		switch op := &list[i]; op.Type {
		case record.TxnGet:
			cost += readCost
		case record.TxnPut, record.TxnDelete:
			if op.Previous {
				cost += readCost
			}
		case record.TxnRange:
			if !op.Range.KeysOnly && !op.Range.CountOnly {
				cost = maxReadCost
			}
		case record.TxnDeleteRange:
			if op.Previous {
				cost = maxReadCost
			}
		case record.TxnNested:
			cost += max(costOfReads(op.Txn.Then), costOfReads(op.Txn.Else))
		}
	}
	return min(cost, maxReadCost)
}

// envelope is at least the encoded size of the fixed fields of an operation or a comparison.
const envelope = 96

// encodedSize is at least the encoded size of an operation.
func encodedSize(op *record.Op) int {
	size := envelope + len(op.RequestID)
	if op.RequestHash.Known() {
		size += envelope
	}
	if t := op.Txn; t != nil {
		size += envelope + len(t.Writer.Actor) + len(t.Writer.Message) + branchesSize(t)
	}
	if t := op.Tenancy; t != nil {
		size += len(t.Tenant) + len(t.Namespace) + len(t.Value) + len(t.Writer.Actor) + len(t.Writer.Message)
	}
	if q := op.SetQuota; q != nil {
		size += 2*envelope + len(q.Tenant) + len(q.Writer.Actor) + len(q.Writer.Message)
	}
	if h := op.Hold; h != nil {
		size += envelope + len(h.Writer.Actor) + len(h.Writer.Message)
	}
	if op.Identity != nil {
		size += len(op.Identity.Name)
	}
	return size + op.FeedBytes() + op.KeyspaceBytes()
}

// branchesSize is at least the encoded size of the comparisons and lists of a transaction.
func branchesSize(t *record.Txn) (size int) {
	for i := range t.Compare {
		size += envelope + len(t.Compare[i].Key.Name)*2 + len(t.Compare[i].To) + len(t.Compare[i].Value)
	}
	for _, list := range [2][]record.TxnOp{t.Then, t.Else} {
		for i := range list {
			o := &list[i]
			size += 2*envelope + 2*(len(o.Key.Name)+len(o.Range.From)+len(o.Range.To)) + len(o.Value) +
				len(o.Attributes.Session) + len(o.Attributes.Writer.Actor) + len(o.Attributes.Writer.Message)
			if o.Txn != nil {
				size += branchesSize(o.Txn)
			}
		}
	}
	return size
}
