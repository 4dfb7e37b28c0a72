package sharedaccess

import (
	"context"

	"supercluster/region/record"
	"supercluster/registry/rbac"
)

// batch writes the changes that belong to an adoption in several transactions. Each fails if the
// stored adoption has changed.
type batch struct {
	region   Region
	adoption *rbac.Adoption
	txn      *record.Txn
}

func (s *Sender) newBatch(a *rbac.Adoption, w record.Writer) *batch {
	return &batch{s.cfg.Region, a, &record.Txn{Writer: w}}
}

func (b *batch) flush(ctx context.Context) error {
	txn := b.txn
	if len(txn.Then) == 0 {
		return nil
	}
	b.txn = &record.Txn{Writer: txn.Writer}
	rbac.Require(txn, b.adoption.Item.Key(), b.adoption.Revision)
	return commit(ctx, b.region, 0, txn)
}

func (b *batch) flushIfFull(ctx context.Context) error {
	size := 0
	for i := range b.txn.Then {
		size += len(b.txn.Then[i].Value)
	}
	if len(b.txn.Then) < batchOps && size < batchBytes {
		return nil
	}
	return b.flush(ctx)
}

func (b *batch) remove(ctx context.Context, item rbac.Item) error {
	b.txn.Then = append(b.txn.Then, record.TxnOp{Type: record.TxnDelete, Key: item.Key()})
	return b.flushIfFull(ctx)
}

// replaceRecords leaves exactly some records under the label of the adoption.
func (b *batch) replaceRecords(ctx context.Context, p *rbac.Policy, records []rbac.Replica) error {
	label, written := b.adoption.Item.Name, map[rbac.Item]bool{}
	for _, r := range records {
		written[rbac.Item{Tenant: r.Item.Tenant, Type: r.Item.Type, Name: rbac.Qualify(r.Item.Name, label)}] = true
		if err := r.Adopt(b.txn, label); err != nil {
			return err
		}
		if err := b.flushIfFull(ctx); err != nil {
			return err
		}
	}
	for item := range p.Adopted(b.adoption.Item.Tenant) {
		if item.Label() != label || written[item] {
			continue
		}
		if err := b.remove(ctx, item); err != nil {
			return err
		}
	}
	return b.flush(ctx)
}

// finish writes the adoption itself.
func (b *batch) finish(ctx context.Context) error {
	rbac.PutAdoption(b.txn, b.adoption)
	return b.flush(ctx)
}
