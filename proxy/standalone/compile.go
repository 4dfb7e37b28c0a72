package standalone

import (
	"cmp"
	"crypto/rand"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"supercluster/api/document"
	"supercluster/api/document/docfile"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/errtext"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/secrets/envelope"
)

// configuration is one valid version of the files.
type configuration struct {
	Report
	ordered []record.Record
	keys    map[record.Key]bool
	// partial is set if ordered and keys have only the records that differ from the previous version.
	partial bool
	texts   []docfile.Text
	// confined is set if the gateway may lack listeners that the texts have.
	confined bool
	// guards are the policies that protect.
	guards  []docfile.Document
	hazards hazards
	// namespaces starts with that of the proxy.
	namespaces []registry.NamespaceKey
	// repeated has the records with more than one document.
	repeated map[registry.Ref]bool
	// view has no results of health checks.
	view *registry.View
	// lastID is the highest ID that a tenant or a namespace has had.
	lastID uint32
	// sealed lets an unchanged certificate keep its record, although each encryption gives other bytes.
	sealed map[registry.Ref]sealedCertificate
	// acme has the settings of the certificates that are ordered, including the automatic ones, which view lacks.
	acme []*pb.TLSCertificate
	// lent has what those serve until they are issued. pairs has these too, after the files that listeners name.
	lent  map[registry.Ref]keyPair
	pairs []keyPair
}

type sealedCertificate struct {
	document proto.Message
	value    []byte
}

func randomID() (id [16]byte) {
	_, _ = rand.Read(id[:]) // it never fails
	return id
}

// compile validates documents, which are in write order, and converts them to records.
func compile(docs []docfile.Document, p Proxy, key *envelope.Key, previous *configuration) (*configuration, error) {
	c := &configuration{keys: map[record.Key]bool{}, repeated: map[registry.Ref]bool{}, lastID: previous.lastID, sealed: map[registry.Ref]sealedCertificate{}}
	c.addNamespaces(docs, p.Namespace, previous.view)
	// The write has no time, so a certificate that has expired is a warning and does not prevent a restart.
	draft := registry.NewDraft(c.view, true, registry.Write{NewID: randomID, Secrets: key, ProbesSockets: true})
	var problems []string
	for i := range docs {
		d := &docs[i]
		if len(d.Versions) > 0 {
			c.repeated[d.Ref] = true
		}
		if err := c.add(draft, d, p, previous); err != nil {
			problems = append(problems, d.Describe(document.WithoutKind(d.Kind.Name(), errtext.Of(err))))
		}
	}
	if len(problems) > 0 {
		return nil, fault.List(fault.Invalid, bounded(problems))
	}
	c.view = draft.View()
	if g, ok := c.view.Gateway(registry.GatewayKey{NamespaceKey: p.Namespace, Name: p.Gateway}); ok {
		c.Listeners = len(g.Message.GetListeners())
	} else if p.Gateway != "" {
		return nil, fault.Field("--gateway", "the files have no gateway %q in namespace %q", p.Gateway, p.Namespace.Namespace).
			WithHint("add a document with `kind: gateway`, or use --listen")
	}
	c.Documents = len(slices.DeleteFunc(slices.Clone(docs), docfile.Document.Generated))
	c.Gateway, c.Warnings = p.Gateway, warnings(c.view, docs, p)
	c.findHazards(docs)
	return c, nil
}

// addNamespaces creates the view with the default namespace, that of the proxy and those of the documents. They keep
// the IDs that they have in the previous view, because the keys of all other records contain them.
func (c *configuration) addNamespaces(docs []docfile.Document, own registry.NamespaceKey, previous *registry.View) {
	all := []registry.NamespaceKey{registry.NamespaceOf("", ""), own}
	for _, d := range docs {
		if d.Kind == record.KindTenant {
			all = append(all, registry.NamespaceOf(d.Name, ""))
		}
		if d.Kind == record.KindNamespace {
			all = append(all, registry.NamespaceOf(d.Tenant, d.Name))
		}
	}
	seen := map[registry.NamespaceKey]bool{}
	for _, in := range append([]registry.NamespaceKey{own}, all...) {
		if !seen[in] {
			seen[in], c.namespaces = true, append(c.namespaces, in)
		}
	}
	ids := map[record.Key]uint32{}
	number := func(kind record.Kind, tenant uint32, name string, id uint32) uint32 {
		key := record.Key{Shard: record.ShardSystem, Tenant: tenant, Kind: kind, Name: name}
		if ids[key] == 0 {
			if id == 0 {
				c.lastID++
				id = c.lastID
			}
			ids[key] = id
			c.put(record.Record{Key: key, Attributes: record.Attributes{Flags: uint64(id)}})
		}
		return ids[key]
	}
	for _, in := range all {
		was, _ := previous.Tenant(in.Tenant)
		tenant := number(record.KindTenant, 0, in.Tenant, was.GetId())
		for _, name := range []string{registry.DefaultNamespace, in.Namespace} {
			_, id, _ := previous.NamespaceIDs(in.Tenant, name)
			number(record.KindNamespace, tenant, name, id)
		}
	}
	c.view = registry.Build(RegionName, record.Positions{}, slices.Values(c.ordered))
}

// add validates a document and adds its records. It replaces the message with the stored form, which has the defaults.
func (c *configuration) add(draft *registry.Draft, d *docfile.Document, p Proxy, previous *configuration) error {
	if err := checkKind(d.Kind); err != nil || !d.Transactional() {
		return err
	}
	if _, ok := c.view.Namespace(d.Tenant, d.Namespace); !ok {
		return fault.Field("namespace", "the files have no namespace %q in tenant %q", d.Namespace, d.Tenant).WithHint("add a document with `kind: namespace`")
	}
	op, stored, err := draft.Put(d.Item)
	if err != nil {
		return err
	}
	for _, o := range op.Txn.Then {
		if o.Type != record.TxnPut {
			continue
		}
		if d.Kind == record.KindCertificate {
			if old := previous.sealed[d.Ref]; proto.Equal(old.document, d.Message) {
				o.Value = old.value
			}
			c.sealed[d.Ref] = sealedCertificate{d.Message, o.Value}
		}
		if o.Key.Kind == d.Kind {
			if o.Value, err = p.restoreLogs(stored, o.Value); err != nil {
				return err
			}
		}
		c.put(record.Record{Key: o.Key, Value: o.Value, Attributes: o.Attributes})
	}
	d.Message = stored
	return cmp.Or(p.check(d.Item), c.checkCertificates(d.Item))
}

func (c *configuration) put(r record.Record) { c.ordered, c.keys[r.Key] = append(c.ordered, r), true }

// retires reports whether a record that the configuration lacks is a namespace, or is part of a service that has no
// instances left. The previous routes need these until the proxy has replaced them.
func (c *configuration) retires(key record.Key) bool {
	if !slices.Contains(serviceKinds, key.Kind) {
		return key.Shard == record.ShardSystem
	}
	in, _ := c.view.NamespaceNamed(key.Tenant, key.Namespace)
	name, _, _ := strings.Cut(key.Name, "/")
	service, ok := c.view.Service(in.Service(name))
	return !ok || len(service.Instances) == 0
}

// serviceKinds are the kinds whose names start with that of a service.
var serviceKinds = []record.Kind{record.KindService, record.KindInstance, record.KindCheck, record.KindCheckStatus}
