package resource

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"time"

	"google.golang.org/protobuf/proto"

	"supercluster/api/document"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/internal/base/errtext"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// One call of CheckResources stays below these limits of the server.
const (
	maxCheckBytes     = 2800 << 10
	maxCheckDocuments = 20_000
)

// timeout gives a call --timeout for every 500 documents.
func (r *applyRun) timeout(documents int) time.Duration {
	return max(r.a.Flags.Timeout, r.a.Flags.Timeout*time.Duration(1+documents/500))
}

// plan validates documents and returns their writes. It fails if any write would be rejected.
func (r *applyRun) plan(ctx context.Context, all []applied) ([]applyStep, error) {
	parts := checkParts(all)
	var found problems
	var steps []applyStep
	for _, part := range parts {
		more, err := r.check(ctx, part, &found)
		if err != nil {
			x, err := documentOf(part.documents, err)
			return nil, r.stopped(err, x)
		}
		steps = append(steps, more...)
	}
	if len(parts) > 1 && len(found.texts) == 0 {
		found = rehearse(all) // the server has not seen all documents together
	}
	for _, denial := range found.denials {
		r.a.Remark("warning: %s", denial)
	}
	return steps, r.rejected(found)
}

// rehearse validates documents against each other.
func rehearse(all []applied) (found problems) {
	draft := registry.NewDraft(registry.Empty(""), true, registry.Write{})
	for i := range all {
		// Only a server can encrypt the secrets of certificates and webhooks.
		if x := all[i].Item(); x.Transactional() && x.Kind != record.KindCertificate && x.Kind != record.KindWebhook {
			draft.AddNamespace(x.NamespaceKey)
			if _, _, err := draft.Put(x); err != nil {
				found.add(&all[i], err, false)
			}
		}
	}
	return found
}

// checkPart is the documents of one call. The first few repeat documents of earlier calls that the
// others depend on.
type checkPart struct {
	documents []*applied
	repeated  int
}

// checkParts divides documents in write order into calls. Config entries are what makes a file
// large. They go last, so that the other documents are likely to be checked together.
func checkParts(all []applied) []checkPart {
	var configs, order, shared []*applied
	total := 0
	for i := range all {
		order = append(order, &all[i])
		total += checkSize(&all[i])
	}
	if total <= maxCheckBytes && len(all) <= maxCheckDocuments {
		return []checkPart{{documents: order}}
	}
	order = slices.DeleteFunc(order, func(x *applied) bool {
		if x.Kind == record.KindConfig {
			configs = append(configs, x)
		}
		return x.Kind == record.KindConfig
	})
	parts, size, sharedSize := []checkPart{{}}, 0, 0
	for _, x := range append(order, configs...) {
		if size += checkSize(x); size > maxCheckBytes || len(parts[len(parts)-1].documents) == maxCheckDocuments {
			parts, size = append(parts, checkPart{slices.Clone(shared), len(shared)}), sharedSize+checkSize(x)
		}
		parts[len(parts)-1].documents = append(parts[len(parts)-1].documents, x)
		needed := !x.Item().Transactional() || x.Kind == record.KindSchema
		if needed && sharedSize < maxCheckBytes/2 && len(shared) < maxCheckDocuments/2 {
			shared, sharedSize = append(shared, x), sharedSize+checkSize(x)
		}
	}
	return parts
}

// checkSize bounds the bytes of a document in a request.
func checkSize(x *applied) int { return proto.Size(x.Message) + 16 }

// check has the server validate a part, and returns its steps.
func (r *applyRun) check(ctx context.Context, part checkPart, found *problems) ([]applyStep, error) {
	ctx, cancel := context.WithTimeout(ctx, r.timeout(len(part.documents)))
	defer cancel()
	resp, err := r.c.Resources.CheckResources(ctx, &pb.CheckResourcesRequest{Documents: requestDocuments(part.documents), AtOnce: r.c.AtOnce})
	if err != nil {
		return nil, err
	}
	if len(resp.GetResults()) != len(part.documents) {
		return nil, fault.New(fault.Internal, "the server validated %d of %d documents", len(resp.GetResults()), len(part.documents))
	}
	for i := part.repeated; i < len(part.documents); i++ {
		x, result := part.documents[i], resp.GetResults()[i]
		x.Warnings, x.reasons = append(slices.Clip(x.ownWarnings), result.GetWarnings()...), result.GetWarningReasons()
		if result.GetError() != nil {
			e := status.FromDocument(result.GetError())
			e.Hint = cmp.Or(r.renameHint(ctx, x, e), e.Hint)
			found.add(x, e, r.dry)
		}
	}
	noteTakeover(part.documents)
	var steps []applyStep
	for _, s := range resp.GetSteps() {
		step := applyStep{transaction: s.GetTransaction(), await: s.GetAwait()}
		for _, i := range s.GetDocuments() {
			if int(i) >= part.repeated && int(i) < len(part.documents) {
				step.documents = append(step.documents, part.documents[i])
			}
		}
		if len(step.documents) > 0 {
			steps = append(steps, step)
		}
	}
	return steps, nil
}

func requestDocuments(all []*applied) []*pb.Document {
	documents := make([]*pb.Document, len(all))
	for i, x := range all {
		documents[i] = registry.Item{Ref: registry.Ref{Kind: x.Kind}, Message: x.Message}.Document()
	}
	return documents
}

// problems are the reasons why documents would be rejected.
type problems struct {
	kind  fault.Kind // of the first
	texts []string
	// denials do not fail a dry run, so that a reader can validate files. Each reason is listed once.
	denials []string
}

func (p *problems) add(x *applied, err error, dry bool) {
	if dry && fault.Is(err, fault.Denied) {
		if text := "without --dry-run this would be denied: " + errtext.Of(err); !slices.Contains(p.denials, text) {
			p.denials = append(p.denials, text)
		}
		return
	}
	if len(p.texts) == 0 {
		p.kind = fault.KindOf(err)
	}
	p.texts = append(p.texts, x.Problem(document.WithoutKind(x.Kind.Name(), errtext.Of(err))))
}

// rejected returns problems as one error; nil if there are none.
func (r *applyRun) rejected(p problems) error {
	if len(p.texts) == 0 {
		return nil
	}
	if !r.dry {
		p.texts[len(p.texts)-1] += fmt.Sprintf("; %d of %d documents were written", len(r.results), len(r.all))
	}
	return fault.List(p.kind, p.texts)
}

var documentField = regexp.MustCompile(`^documents\[([0-9]+)\]\.?`)

// documentOf returns the document of a request that an error names, or else the first, and the error
// without the index.
func documentOf(all []*applied, err error) (*applied, error) {
	e, ok := fault.As(err)
	if !ok {
		return all[0], err
	}
	m := documentField.FindStringSubmatch(e.Field)
	if m == nil {
		return all[0], err
	}
	i, _ := strconv.Atoi(m[1]) // an index that is too large is clamped
	plain := *e
	plain.Field = e.Field[len(m[0]):]
	return all[min(i, len(all)-1)], &plain
}
