package keyspace

import (
	"fmt"
	"time"

	"supercluster/api/core"
	"supercluster/region/record"
	"supercluster/registry/access"
)

const noteDuplicate = "the request had already been applied"

func (s Space) addEffect(verb access.Verb, kind access.Thing, span Span, revision uint64, note string) {
	r := access.Request{Verb: verb, Kind: kind, Tenant: s.name.Tenant, Namespace: s.name.Namespace, Name: span.From, Match: access.MatchName}
	if !span.Single() {
		r.Match, r.End = access.MatchRange, span.To
	}
	s.caller.Effects = append(s.caller.Effects, core.Effect{Request: r, Revision: revision, Note: note})
}

// recordTxn records the writes of the branches that ran. If there are none, it records the comparisons.
func (s Space) recordTxn(t *Txn, result *Result) {
	if !s.host.cfg.Core.Audited() {
		return
	}
	before, note := len(s.caller.Effects), ""
	if result.Duplicate {
		note = noteDuplicate
	} else if !result.Succeeded {
		note = "a comparison failed"
	}
	s.recordBranch(t, result, result.Revision, note)
	if len(s.caller.Effects) == before {
		for i := range t.If {
			s.addEffect(access.VerbGet, access.KindKV, t.If[i].Span, result.Revision, note)
		}
	}
}

func (s Space) recordBranch(t *Txn, result *Result, revision uint64, note string) {
	for i, op := range t.branch(result.Succeeded) {
		switch {
		case op.Put != nil:
			s.addEffect(access.VerbPut, access.KindKV, One(op.Put.Key), revision, note)
		case op.Delete != nil:
			s.addEffect(access.VerbDelete, access.KindKV, op.Delete.Span, revision, note)
		case op.Txn != nil && i < len(result.Results):
			s.recordBranch(op.Txn, &result.Results[i], revision, note)
		}
	}
}

// recordOp records an applied operation other than a transaction.
func (s Space) recordOp(op *record.Op, result *record.Result) {
	if op.Txn != nil || !s.host.cfg.Core.Audited() {
		return
	}
	switch {
	case op.Grant != nil:
		s.addEffect(access.VerbCreate, access.KindLease, One(record.LeaseHex(op.Grant.Lease.ID)), result.Revision, "TTL "+time.Duration(op.Grant.TTL).String())
	case op.Revoke != nil:
		s.addEffect(access.VerbDelete, access.KindLease, One(record.LeaseHex(op.Revoke.Lease.ID)), result.Revision, "")
	case op.CompactKeys != nil:
		s.addEffect(access.VerbAdmin, access.KindKV, Span{}, result.Revision, fmt.Sprintf("compacted to revision %d", op.CompactKeys.Revision))
	default:
		return
	}
	if result.Duplicate {
		s.caller.Effects[len(s.caller.Effects)-1].Note = noteDuplicate
	}
}
