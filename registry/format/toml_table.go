package format

import (
	"fmt"
	"maps"
	"slices"

	"github.com/pelletier/go-toml/v2"
	"github.com/pelletier/go-toml/v2/unstable"
)

// The go-toml decoder compares each key with all earlier keys, which takes seconds for 40,000 keys.
// This file builds the document from the parser's expressions instead, and rejects duplicate keys
// and tables as the decoder does.

// tomlTable is a table of a document, or an array of tables.
type tomlTable struct {
	made tomlMaking
	// fields are nodes and tables, by key.
	fields map[string]any
	// elements are those of an array of tables; the last one is open.
	elements []*tomlTable
}

// tomlMaking records how a table was created, which determines how it can be extended.
type tomlMaking uint8

const (
	byLongerHeader tomlMaking = iota // [a.b] creates a, and [a] may follow
	byHeader
	byDottedKey // a.b = 1 creates a, which only dotted keys and deeper headers can extend
	byArrayHeader
)

func newTOMLTable(made tomlMaking) *tomlTable {
	return &tomlTable{made: made, fields: map[string]any{}}
}

// open returns the table that receives new fields: the last element of an array of tables, or else
// t.
func (t *tomlTable) open() *tomlTable {
	if t.made == byArrayHeader {
		return t.elements[len(t.elements)-1]
	}
	return t
}

// header finds or creates the table for [a.b] or [[a.b]].
func (t *tomlTable) header(e *unstable.Node) (*tomlTable, error) {
	for key := e.Key(); key.Next(); {
		name := string(key.Node().Data)
		old, there := t.fields[name]
		table, isTable := old.(*tomlTable)
		switch {
		case there && !isTable:
			return nil, fmt.Errorf("key %s is already defined as a value, not a table", name)
		case !key.IsLast():
			if !there {
				table = newTOMLTable(byLongerHeader)
				t.fields[name] = table
			}
			t = table.open()
		case e.Kind == unstable.ArrayTable:
			if !there {
				table = &tomlTable{made: byArrayHeader}
				t.fields[name] = table
			}
			if table.made != byArrayHeader {
				return nil, fmt.Errorf("table %s is already defined and is not an array of tables", name)
			}
			table.elements = append(table.elements, newTOMLTable(byHeader))
			return table.open(), nil
		case !there:
			table = newTOMLTable(byHeader)
			t.fields[name] = table
			return table, nil
		case table.made != byLongerHeader:
			return nil, fmt.Errorf("table %s is already defined", name)
		default:
			table.made = byHeader
			return table, nil
		}
	}
	return t, nil
}

// set adds the field of a line such as a.b = 1.
func (t *tomlTable) set(e *unstable.Node) error {
	for key := e.Key(); key.Next(); {
		name := string(key.Node().Data)
		old, there := t.fields[name]
		if key.IsLast() && !there {
			value, err := tomlValue(e.Value())
			t.fields[name] = value
			return err
		}
		table, isTable := old.(*tomlTable)
		switch {
		case !there:
			table = newTOMLTable(byDottedKey)
			t.fields[name] = table
		case key.IsLast() || !isTable || table.made != byDottedKey:
			return fmt.Errorf("key %s is already defined", name)
		}
		t = table
	}
	return nil
}

// node returns the finished table.
func (t *tomlTable) node() node {
	if t.made == byArrayHeader {
		n := node{kind: listNode}
		for _, e := range t.elements {
			n.items = append(n.items, e.node())
		}
		return n
	}
	var e entries
	for _, key := range slices.Sorted(maps.Keys(t.fields)) {
		if table, ok := t.fields[key].(*tomlTable); ok {
			e.add(stringText(key), table.node())
		} else {
			e.add(stringText(key), t.fields[key].(node))
		}
	}
	return e.node("")
}

// tomlValue recurses over a value, which tomlDepth and the parser have bounded.
func tomlValue(v *unstable.Node) (node, error) {
	switch v.Kind {
	case unstable.String:
		return node{text: stringText(string(v.Data))}, nil
	case unstable.Array:
		n := node{kind: listNode}
		for item := v.Children(); item.Next(); {
			value, err := tomlValue(item.Node())
			if err != nil {
				return node{}, err
			}
			n.items = append(n.items, value)
		}
		return n, nil
	case unstable.InlineTable:
		t := newTOMLTable(byHeader)
		for field := v.Children(); field.Next(); {
			if err := t.set(field.Node()); err != nil {
				return node{}, err
			}
		}
		return t.node(), nil
	default:
		// The parser does not interpret numbers and times, so decode each one separately.
		var alone struct{ V any }
		if err := toml.Unmarshal(append([]byte("v = "), v.Data...), &alone); err != nil {
			return node{}, fmt.Errorf("%q is not a valid value: %w", v.Data, err)
		}
		text, err := tomlScalar(alone.V)
		return node{text: text}, err
	}
}
