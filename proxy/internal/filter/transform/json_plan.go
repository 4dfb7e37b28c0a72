package transform

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/policy"
	"supercluster/xds/envoyconf"
)

const (
	maxJSON = envoyconf.BufferLimit
	// maxResult bounds a changed body. Long new names could make it thousands of times larger.
	maxResult = 8 << 20
)

var errTooLarge = errors.New("the body is too large to be changed")

// jsonPlan is a compiled pb.BodyChange. It changes a body as text, so all other fields keep their bytes.
type jsonPlan struct {
	edit, pick field
	// names are the quoted keys of `pick`, in the order of the result.
	names [][]byte
}

// field says what happens to a field of a body, and to those within it.
type field struct {
	fields map[string]*field
	drop   bool
	// newName is quoted, and displaces is the sibling that already has that name.
	newName   []byte
	displaces *field
	// renames is set if one of fields has a new name.
	renames bool
	// picks are the indexes of the names that receive this value, and below those of all fields within.
	picks, below []int
}

// unchanged stands for each field that a plan does not name.
var unchanged field

// compileJSON returns nil if nothing changes.
func compileJSON(b *pb.BodyChange) (*jsonPlan, error) {
	if !changesJSON(b) {
		return nil, nil
	}
	p := &jsonPlan{}
	var err error
	find := func(f *field, path string) (found *field, parents []*field) {
		names, ok := policy.FieldPath(path)
		if !ok {
			names, err = []string{path}, fmt.Errorf("%q is not the path of a JSON field", path)
		}
		for _, name := range names {
			f, parents = f.child(name), append(parents, f)
		}
		return f, parents
	}
	for _, path := range b.GetDrop() {
		f, _ := find(&p.edit, path)
		f.drop = true
	}
	for path, name := range b.GetRename() {
		if f, parents := find(&p.edit, path); !f.drop {
			parent := parents[len(parents)-1]
			f.newName, f.displaces, parent.renames = quote(name), parent.child(name), true
		}
	}
	for n, name := range slices.Sorted(maps.Keys(b.GetPick())) {
		f, parents := find(&p.pick, b.GetPick()[name])
		f.picks, p.names = append(f.picks, n), append(p.names, quote(name))
		for _, parent := range parents {
			parent.below = append(parent.below, n)
		}
	}
	return p, err
}

func changesJSON(b *pb.BodyChange) bool {
	return len(b.GetDrop())+len(b.GetRename())+len(b.GetPick()) > 0
}

// apply returns the changed text. The error is errTooLarge, or describes invalid JSON.
func (p *jsonPlan) apply(text []byte) (_ []byte, err error) {
	if p.edit.fields != nil {
		text, err = editFields(text, &p.edit)
	}
	if p.pick.fields != nil && err == nil {
		text, err = pickFields(text, &p.pick, p.names)
	}
	return text, err
}

func (f *field) child(name string) *field {
	if f.fields == nil {
		f.fields = map[string]*field{}
	}
	if f.fields[name] == nil {
		f.fields[name] = &field{}
	}
	return f.fields[name]
}

// member returns the field for a result of scanner.key.
func (f *field) member(quoted []byte) *field {
	var found *field
	if bytes.IndexByte(quoted, '\\') >= 0 {
		var name string
		_ = json.Unmarshal(quoted, &name) // the scanner has checked it
		found = f.fields[name]
	} else if quoted != nil {
		found = f.fields[string(quoted[1:len(quoted)-1])]
	}
	if found == nil {
		return &unchanged
	}
	return found
}

func quote(name string) []byte {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	_ = e.Encode(name) // a string always encodes
	return bytes.TrimSpace(b.Bytes())
}
