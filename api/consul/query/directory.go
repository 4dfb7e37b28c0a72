package query

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"sync"

	"supercluster/api/consul/wire"
	"supercluster/registry"
)

const (
	errNotFound     = problem("Query not found")
	errTemplateByID = problem("prepared query templates can only be resolved up by name, not by ID")
)

// stored is a decoded record. It is never changed.
type stored struct {
	Definition
	record  *registry.QueryView
	pattern *regexp.Regexp
}

// directory indexes the queries of a namespace. It is never changed.
type directory struct {
	source *registry.Queries
	all    []*stored // by ID
	byID   map[string]*stored
	// byName has the named queries by their names in lower case.
	byName map[string]*stored
	// prefixLengths are the distinct lengths of the names of templates, the longest first.
	prefixLengths []int
}

// newDirectory indexes queries, and reuses what earlier decoded. It skips records that it cannot decode.
func newDirectory(source *registry.Queries, earlier *directory) *directory {
	d := &directory{source: source, byID: map[string]*stored{}, byName: map[string]*stored{}}
	for record := range source.All() {
		q := earlier.byID[record.ID]
		if q == nil || q.record != record {
			var err error
			if q, err = decode(record); err != nil {
				continue
			}
		}
		d.all, d.byID[q.ID] = append(d.all, q), q
		name := strings.ToLower(q.Name)
		if q.isNamed() {
			d.byName[name] = q
		}
		if q.isTemplate() {
			d.prefixLengths = append(d.prefixLengths, len(name))
		}
	}
	slices.SortFunc(d.prefixLengths, func(a, b int) int { return b - a })
	d.prefixLengths = slices.Compact(d.prefixLengths)
	return d
}

func decode(record *registry.QueryView) (q *stored, err error) {
	q = &stored{record: record}
	if err := json.Unmarshal([]byte(record.Value), &q.Definition); err != nil {
		return nil, err
	}
	q.ID, q.Indexes = record.ID, wire.Indexes{CreateIndex: record.CreateRevision, ModifyIndex: record.ModifyRevision}
	if q.isTemplate() {
		q.pattern, err = compile(&q.Definition)
	}
	return q, err
}

// resolve finds a query by ID, else by name, else the template with the longest matching prefix. It renders a template.
func (d *directory) resolve(idOrName string) (*Definition, error) {
	lower := strings.ToLower(idOrName)
	q := d.byID[lower]
	switch {
	case q != nil && q.isTemplate():
		return nil, errTemplateByID
	case idOrName == "" || len(idOrName) > maxNameBytes:
		return nil, errNotFound
	case q == nil:
		q = d.named(lower)
	}
	switch {
	case q == nil:
		return nil, errNotFound
	case q.isTemplate():
		return render(&q.Definition, q.pattern, idOrName)
	}
	return &q.Definition, nil
}

func (d *directory) named(lower string) *stored {
	if q := d.byName[lower]; q != nil {
		return q
	}
	for _, n := range d.prefixLengths {
		if q := d.byName[lower[:min(n, len(lower))]]; q != nil && q.isTemplate() {
			return q
		}
	}
	return nil
}

// directories keeps the latest directory of each namespace that has queries.
type directories struct {
	mu  sync.Mutex
	all map[registry.NamespaceKey]*directory
}

var emptyDirectory = &directory{}

func (c *directories) of(v *registry.View, ns registry.NamespaceKey) *directory {
	source := v.Queries(ns)
	c.mu.Lock()
	defer c.mu.Unlock()
	d, ok := c.all[ns]
	switch {
	case source.Len() == 0:
		delete(c.all, ns)
		return emptyDirectory
	case !ok:
		d = emptyDirectory
	}
	if d.source != source {
		d = newDirectory(source, d)
		c.all[ns] = d
	}
	return d
}

// forgetEmpty releases the directories of namespaces that have no queries in a view.
func (c *directories) forgetEmpty(v *registry.View) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for ns := range c.all {
		if v.Queries(ns).Len() == 0 {
			delete(c.all, ns)
		}
	}
}
