package record

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strings"
)

// Limits of Graves.
const (
	MaxGraves    = 256
	maxGraveName = 128
)

const metaGraves = 0x11

// Grave says that a name from From up to To was deleted at Revision, and none later. An empty To has no upper end.
type Grave struct {
	From, To string
	Revision uint64
}

// Graves summarizes the purged deletions of one kind in one namespace, so that the revision of the last change in a
// range never decreases. The graves are in order and do not overlap.
type Graves []Grave

// GraveOf returns the grave of one name.
func GraveOf(name string, revision uint64) Grave {
	if len(name) > maxGraveName {
		return Grave{name[:maxGraveName], PrefixEnd(name[:maxGraveName]), revision}
	}
	return Grave{name, name + "\x00", revision}
}

// Last returns the highest revision of the graves that overlap a range, or 0.
func (g Graves) Last(from, to string) (revision uint64) {
	for _, grave := range g {
		if (to == "" || grave.From < to) && (grave.To == "" || from < grave.To) {
			revision = max(revision, grave.Revision)
		}
	}
	return revision
}

// With adds graves, and reuses the memory of g. Above MaxGraves, it joins the neighbors with the longest common prefix.
func (g Graves) With(added []Grave) Graves {
	g = append(g, added...)
	slices.SortStableFunc(g, func(a, b Grave) int { return strings.Compare(a.From, b.From) })
	g = g.joined(func(last *Grave, i int) bool { return last.To == "" || g[i].From < last.To })
	if len(g) <= MaxGraves {
		return g
	}
	shared, order := make([]int, len(g)), make([]int, 0, len(g))
	for i := 1; i < len(g); i++ {
		a, b := g[i-1].From, g[i].From
		for shared[i] < min(len(a), len(b)) && a[shared[i]] == b[shared[i]] {
			shared[i]++
		}
		order = append(order, i)
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(shared[b], shared[a]) })
	join := make([]bool, len(g))
	for _, i := range order[:len(g)-MaxGraves] {
		join[i] = true
	}
	return g.joined(func(_ *Grave, i int) bool { return join[i] })
}

// joined merges each selected grave into the one before it, in place.
func (g Graves) joined(selected func(last *Grave, i int) bool) Graves {
	n := 0
	for i, grave := range g {
		if n == 0 || !selected(&g[n-1], i) {
			g[n], n = grave, n+1
			continue
		}
		last := &g[n-1]
		if last.Revision = max(last.Revision, grave.Revision); last.To != "" && (grave.To == "" || grave.To > last.To) {
			last.To = grave.To
		}
	}
	return g[:n]
}

// AppendGravesKey appends the key of the row with the graves of a kind in a namespace.
func AppendGravesKey(dst []byte, tenant, namespace uint32, kind Kind) []byte {
	dst = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(append(dst, SpaceMeta, metaGraves), tenant), namespace)
	return binary.BigEndian.AppendUint16(dst, uint16(kind))
}

// AppendGraves appends the value of that row.
func AppendGraves(dst []byte, g Graves) []byte {
	dst = binary.AppendUvarint(append(dst, rowFormat), uint64(len(g)))
	for _, grave := range g {
		dst = binary.AppendUvarint(appendString(appendString(dst, grave.From), grave.To), grave.Revision)
	}
	return dst
}

// DecodeGraves reads the value of that row.
func DecodeGraves(b []byte) (Graves, error) {
	c, err := rowCursor(b, "purged deletions")
	if err != nil {
		return nil, err
	}
	g := make(Graves, c.count(3))
	for i := range g {
		g[i] = Grave{From: c.string(), To: c.string(), Revision: c.uint64()}
	}
	return g, c.endOf("purged deletions", len(b))
}
