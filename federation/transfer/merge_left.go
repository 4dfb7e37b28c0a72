package transfer

import (
	"context"
	"strings"

	"supercluster/federation/adoption"
	"supercluster/region/record"
)

// A withdrawal leaves the copies that the receiver may use, and lists them as superseded. The sender can delete their originals at any
// later time, so each check of a merge compares that list with what the sender has.

// reviewedMark is the name of an empty list of arrivals. It says that a run has found an original for each listed copy.
const reviewedMark = markPrefix + "reviewed"

// LeftCopy is a record that an abandoned run has left in the receiver.
type LeftCopy struct {
	Kind record.Kind `json:"kind"`
	// Name is that of the original, and Shown is for a message.
	Name  []byte `json:"name"`
	Shown string `json:"shown"`
}

// ReviewedSpace returns the namespace of a setting under ArrivalsPrefix if that is the mark of a run which has accounted for the listed
// copies. If the sender then leaves, they are its moved data.
func ReviewedSpace(setting string) (in adoption.Space, ok bool) {
	in, err := spaceOfList(setting)
	return in, err == nil && strings.HasSuffix(setting, "/"+reviewedMark)
}

// reviewLeft adds a page of the listed copies that still exist to the answer of a check. For a write, it stores reviewedMark.
func (m *merging) reviewLeft(ctx context.Context) error {
	in := adoption.Space{Tenant: m.tenant, Namespace: m.namespace}
	listed, err := adoption.DataFrom(m.rows, in, m.sender.ID)
	if err != nil || len(listed) == 0 {
		return err
	}
	if m.Write {
		return m.changeArrivals(ctx, record.TxnOp{Type: record.TxnPut, Key: m.arrivalsKey(reviewedMark), Value: []byte("[]")})
	}
	skip, size := m.SkipLeft, 0
	for rec, err := range m.records(func(kind record.Kind) bool { return kind != record.KindToken && kind != record.KindSecretValue }) {
		if err != nil {
			return err
		}
		id := idOf(rec.Key)
		parts, err := adoption.SupersedeData(in, m.sender.ID, m.entryOf(id))
		if err != nil {
			return err
		}
		if !listed[parts[0].Key] {
			continue
		}
		if skip--; skip >= 0 {
			continue
		}
		if m.More = size >= batchBytes; m.More {
			break
		}
		c := LeftCopy{Kind: id.Kind, Name: []byte(m.originalName(id)), Shown: m.show(id)}
		m.Left, size = append(m.Left, c), size+len(c.Name)+len(c.Shown)
	}
	return nil
}

// originalName reverses rename.
func (m *merging) originalName(id ID) string {
	for theirs, own := range m.renames {
		if rest, ok := strings.CutPrefix(id.Name, own); ok && (id.Kind == record.KindSetting || id.Kind == record.KindVaultEngine) {
			return theirs + rest
		}
	}
	return id.Name
}

// findDeleted adds the left copies whose originals are gone to a result. page is the answer to the first call.
func (o *Offer) findDeleted(r *Result, page Merged, call func(m Merge, done int) (Merged, error)) (err error) {
	for seen := 0; err == nil; page, err = call(Merge{From: o.Outline, SkipLeft: seen}, 0) {
		for _, c := range page.Left {
			id := ID{c.Kind, string(c.Name)}
			if rankOf(id) < 0 {
				return errUnmergeable
			}
			rec, err := o.space.get(id)
			if err != nil {
				return err
			}
			if rec == nil {
				r.deleted.add(c.Shown)
			}
		}
		seen += len(page.Left)
		if !page.More || len(page.Left) == 0 {
			break
		}
	}
	return err
}
