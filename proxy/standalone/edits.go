package standalone

import (
	"bytes"
	"slices"

	"google.golang.org/protobuf/proto"

	"supercluster/api/document/docfile"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/xds/ir"
)

// Most reloads only edit routes, on which the validity of no other document depends. Such a reload parses and validates
// only the documents that differ. In any doubt, and for every error, all files are loaded instead.

// maxEdited bounds the documents of such a reload, each of which is compared with all routes of its hosts.
const maxEdited = 16

// edited returns a partial configuration if the files differ from the current ones only by edits of routes, or else nil.
func (r *Region) edited(texts []docfile.Text) *configuration {
	was := r.current
	if was.confined || !slices.EqualFunc(was.texts, texts, func(a, b docfile.Text) bool { return a.Path == b.Path }) {
		return nil
	}
	c := *was
	c.partial, c.texts, c.ordered, c.keys = true, texts, nil, map[record.Key]bool{}
	draft := registry.NewDraft(c.view, true, registry.Write{NewID: randomID, ProbesSockets: true})
	var all, replaced []docfile.Document
	for n, text := range texts {
		if bytes.Equal(was.texts[n].Data, text.Data) {
			continue
		}
		before, after, line := differingDocuments(was.texts[n].Data, text.Data)
		old, docs := docfile.ReadPart(text.Path, before, line, r.options()), docfile.ReadPart(text.Path, after, line, r.options())
		old, docs = withoutSameBackends(old, docs)
		sameRoute := func(a, b docfile.Document) bool {
			return a.Kind == record.KindRoute && a.Ref == b.Ref && !c.repeated[a.Ref] && !c.movesHosts(r.cfg.Proxy, a, b) &&
				(len(c.guards) == 0 || samePath(a.Resource().GetRoute(), b.Resource().GetRoute()))
		}
		if len(docs) == 0 || !slices.EqualFunc(old, docs, sameRoute) {
			return nil
		}
		for i := range docs {
			if c.add(draft, &docs[i], r.cfg.Proxy, was) != nil {
				return nil
			}
		}
		all, replaced = append(all, docs...), append(replaced, old...)
	}
	if len(all) == 0 || len(all) > maxEdited { // a reload without a change checks all certificate files again
		return nil
	}
	p := r.cfg.Proxy
	if g, ok := c.view.Gateway(registry.GatewayKey{NamespaceKey: p.Namespace, Name: p.Gateway}); ok && p.checkGateway(g.Message) != nil {
		return nil
	}
	c.view = draft.View()
	lost, overlaps := c.exposed(was, hostsAround(append(replaced, all...)))
	if len(lost)+len(overlaps) > 0 || slices.ContainsFunc(all, c.losesGuard) {
		return nil
	}
	c.Rejected, c.Warnings = nil, append(c.hazards.warnings(), warnings(c.view, all, p)...)
	return &c
}

// withoutSameBackends removes the services and instances for which `to` stands, if an edit changes none of them.
func withoutSameBackends(old, docs []docfile.Document) (_, _ []docfile.Document) {
	if !slices.EqualFunc(old, docs, func(a, b docfile.Document) bool {
		return a.Generated() == b.Generated() && (!a.Generated() || proto.Equal(a.Message, b.Message))
	}) {
		return old, docs
	}
	return slices.DeleteFunc(old, docfile.Document.Generated), slices.DeleteFunc(docs, docfile.Document.Generated)
}

// losesGuard reports whether another route takes requests from an edited one without its policies. The warning
// belongs to the document of that other route.
func (c *configuration) losesGuard(d docfile.Document) bool {
	edited := d.Resource().GetRoute()
	others := slices.Collect(c.view.RoutesOnHosts(d.NamespaceKey, edited.GetHosts()))
	overlaps := ir.OverlapsOf([]*pb.Route{edited}, slices.Values(others))
	return slices.ContainsFunc(others, func(r *pb.Route) bool { return len(overlaps.Unguarded(c.view, r)) > 0 })
}

// differingDocuments cuts two versions of a file to the documents from the first difference to the last, and returns
// the line on which they start.
func differingDocuments(a, b []byte) (_, _ []byte, line int) {
	const block = 512
	shorter, start, end := min(len(a), len(b)), 0, 0
	for _, step := range []int{block, 1} {
		for start+step <= shorter && bytes.Equal(a[start:start+step], b[start:start+step]) {
			start += step
		}
	}
	separator := []byte("\n---\n")
	if bytes.Contains(a[:min(len(a), block)], []byte("\r\n")) {
		separator = []byte("\n---\r\n")
	}
	start = bytes.LastIndex(a[:start], separator) + 1
	for _, step := range []int{block, 1} {
		for start+end+step <= shorter && bytes.Equal(a[len(a)-end-step:len(a)-end], b[len(b)-end-step:len(b)-end]) {
			end += step
		}
	}
	if at := bytes.Index(a[len(a)-end:], separator); at >= 0 {
		end -= at + 1
	} else {
		end = 0
	}
	return a[start : len(a)-end], b[start : len(b)-end], 1 + bytes.Count(a[:start], []byte("\n"))
}
