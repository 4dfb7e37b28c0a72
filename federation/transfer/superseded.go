package transfer

import (
	"bytes"
	"context"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/vault/vaultengines"
	"supercluster/federation/adoption"
	"supercluster/internal/security/redact"
	"supercluster/region/record"
	"supercluster/region/state"
)

// This file lists the data that another store serves as superseded, so that an operator learns of it.

// subject returns the kind and the name under which users know a record.
func (s *Space) subject(id ID) (kind, name string) {
	switch {
	case id.Kind == record.KindKV:
		return adoption.DataKey, id.Name
	case id.Kind == record.KindSecret, id.Kind == record.KindCertificate:
		return id.Kind.Name(), id.Name
	case id.Kind == record.KindVaultEngine:
		kind = adoption.DataObject
		if vaultengines.IsKey(s.keyOf(id)) {
			kind = vaultengines.KindTransitKey
		}
		if rec, _ := s.get(tableID); rec != nil { // the stored name will do without a table
			table, _ := vaultengines.ParseTable(rec.Value)
			name = table.APIPath(id.Name)
		}
		if name != "" {
			return kind, name
		}
		return kind, redact.All(id.Name)
	}
	return adoption.DataObject, redact.All(strings.TrimPrefix(id.Name, loginSettings))
}

// SetAside lists the data that a backup has brought back, unless the store that serves the namespace has it too. Keys are kept with
// their values. Secrets and certificates are only named, and logins are left out, because they may have been destroyed or revoked.
// serving is nil if that store cannot be read here, and self is the ID of this region.
func (s *Space) SetAside(ctx context.Context, serving *Space, self [16]byte) error {
	list := supersededList{space: s, from: self, actor: "federation"}
	for rec, err := range s.records(func(kind record.Kind) bool { return kind != record.KindToken && kind != record.KindSetting }) {
		if err != nil {
			return err
		}
		id := idOf(rec.Key)
		if id.Kind == record.KindSecretValue || id.Kind == record.KindVaultEngine && !vaultengines.IsKey(rec.Key) || s.followed(rec) != "" {
			continue
		}
		var theirs *record.Record
		if serving != nil {
			if theirs, err = serving.get(id); err != nil {
				return err
			}
		}
		if theirs != nil && (id.Kind != record.KindKV || bytes.Equal(theirs.Value, rec.Value)) {
			continue
		}
		kind, name := s.subject(id)
		entry := &pb.SupersededData{Kind: kind, Name: []byte(name)}
		if id.Kind == record.KindKV {
			entry.Value = rec.Value
		}
		if err := list.add(ctx, entry); err != nil {
			return err
		}
	}
	return list.flush(ctx)
}

// listCopies lists the copies that a withdrawal leaves.
func (m *merging) listCopies(ctx context.Context) error {
	list := supersededList{space: m.Space, from: m.sender.ID, actor: m.sender.Actor}
	for _, id := range m.staying {
		if err := list.add(ctx, m.entryOf(id)); err != nil {
			return err
		}
	}
	return list.flush(ctx)
}

// entryOf returns the entry that lists a record as a copy.
func (m *merging) entryOf(id ID) *pb.SupersededData {
	kind, name := m.subject(id)
	if kind == adoption.DataObject {
		name = redact.All(m.nameOf(id))
	}
	return &pb.SupersededData{Kind: kind, Name: []byte(name), Copy: true}
}

// supersededList writes entries in as few transactions as it can.
type supersededList struct {
	space *Space
	from  [16]byte
	actor string
	ops   []record.TxnOp
	bytes int
}

// add skips what is stored already, so that an interrupted list continues where it ended.
func (l *supersededList) add(ctx context.Context, entry *pb.SupersededData) error {
	ops, err := adoption.SupersedeData(adoption.Space{Tenant: l.space.tenant, Namespace: l.space.namespace}, l.from, entry)
	if err != nil {
		return err
	}
	for _, op := range ops {
		_, stored, err := state.Get(l.space.rows, op.Key, 0)
		if err != nil {
			return err
		}
		if stored {
			continue
		}
		size := len(op.Key.Name) + len(op.Value)
		if len(l.ops) == pageRecords || l.bytes+size > pageBytes {
			if err := l.flush(ctx); err != nil {
				return err
			}
		}
		l.ops, l.bytes = append(l.ops, op), l.bytes+size
	}
	return nil
}

func (l *supersededList) flush(ctx context.Context) error {
	if len(l.ops) == 0 {
		return nil
	}
	w := record.Writer{Time: time.Now().UnixNano(), Actor: l.actor, Message: "superseded by another store"}
	txn := &record.Txn{Shard: record.ShardData, Writer: w, Then: l.ops}
	l.ops, l.bytes = nil, 0
	_, err := l.space.Region.Propose(ctx, record.Op{Type: record.OpTxn, Txn: txn})
	return err
}
