package document

import (
	"context"
	"errors"
	"strconv"

	"go.yaml.in/yaml/v4"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/syntax"
	"supercluster/registry"
)

// Limits of DocumentService, in addition to those in its proto file and in syntax.Limited.
const (
	maxErrors     = 100
	maxFormatted  = 100
	maxFieldLines = 10_000
	maxFieldPath  = 256
	// maxParsers limits concurrent calls, because the tree of a text can be 100 times its size.
	maxParsers = 2
)

// Service implements DocumentService.
type Service struct {
	pb.UnimplementedDocumentServiceServer
	parsers chan struct{}
}

// NewService returns a Service.
func NewService() *Service { return &Service{parsers: make(chan struct{}, maxParsers)} }

// ParseDocuments converts a text to documents, or reports its errors.
func (s *Service) ParseDocuments(ctx context.Context, req *pb.ParseDocumentsRequest) (*pb.ParseDocumentsResponse, error) {
	select {
	case s.parsers <- struct{}{}:
		defer func() { <-s.parsers }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	nodes, err := syntax.Limited([]byte(req.GetText()))
	var documents []Document
	if err == nil {
		documents, err = split("the text", nodes)
	}
	if err != nil {
		return &pb.ParseDocumentsResponse{Errors: []*pb.DocumentError{textError(err)}}, nil
	}
	p := parsing{scope: Scope{req.GetTenant(), req.GetNamespace()}, fieldsLeft: maxFieldLines}
	for _, whole := range documents {
		var skipped []string
		for _, d := range whole.Expand(func(_ int, reason string) { skipped = append(skipped, reason) }) {
			if err := ctx.Err(); err != nil {
				return nil, err
			}
			p.add(d, skipped)
			skipped = nil
		}
	}
	if len(p.errors) > 0 {
		return &pb.ParseDocumentsResponse{Errors: p.errors}, nil
	}
	return &pb.ParseDocumentsResponse{Documents: p.documents}, nil
}

// parsing is the state of one call of ParseDocuments.
type parsing struct {
	scope      Scope
	fieldsLeft int
	documents  []*pb.ParsedDocument
	errors     []*pb.DocumentError
}

func (p *parsing) add(d Document, warnings []string) {
	if len(p.errors) == maxErrors {
		return
	}
	prepared, err := d.Prepare(p.scope)
	if err != nil {
		p.errors = append(p.errors, textError(err))
		return
	}
	item := registry.ItemOf(prepared.Kind, prepared.Message)
	out := &pb.ParsedDocument{
		Document: item.Document(), Kind: item.Kind.Name(), Tenant: item.Tenant, Namespace: item.Namespace, Name: item.Name,
		Line: uint32(prepared.Line), Warnings: append(warnings, prepared.Warnings...), FieldLines: map[string]uint32{},
	}
	p.fieldLines(out.GetFieldLines(), "", d.node)
	p.documents = append(p.documents, out)
}

// fieldLines adds the lines of the fields below a node. Map keys are written like fields.
func (p *parsing) fieldLines(lines map[string]uint32, path string, n *yaml.Node) {
	for i, c := range n.Content {
		step, line := "["+strconv.Itoa(i)+"]", c.Line
		if n.Kind == yaml.MappingNode {
			if i%2 == 0 {
				continue
			}
			if step, line = snakeCase(n.Content[i-1].Value), n.Content[i-1].Line; path != "" {
				step = "." + step
			}
		}
		if p.fieldsLeft > 0 && len(path)+len(step) <= maxFieldPath {
			p.fieldsLeft--
			lines[path+step] = uint32(line)
			p.fieldLines(lines, path+step, c)
		}
	}
}

// textError converts an error in a text.
func textError(err error) *pb.DocumentError {
	var (
		inSyntax   *syntax.Error
		inDocument *positionError
	)
	invalid := fault.Invalid.String()
	switch {
	case errors.As(err, &inSyntax):
		return &pb.DocumentError{Kind: invalid, Message: inSyntax.Text, Hint: inSyntax.Hint, Line: uint32(inSyntax.Line), Column: uint32(inSyntax.Column)}
	case errors.As(err, &inDocument):
		return &pb.DocumentError{Kind: invalid, Message: inDocument.text, Line: uint32(inDocument.at.Line), Column: uint32(inDocument.at.Column)}
	}
	if e, ok := fault.As(err); ok && e.Kind != fault.Internal {
		return &pb.DocumentError{Kind: e.Kind.String(), Message: e.Message, Hint: e.Hint}
	}
	return &pb.DocumentError{Kind: invalid, Message: "the text contains a value that no field accepts, such as .nan or .inf"}
}

// FormatResources converts resources to YAML.
func (*Service) FormatResources(_ context.Context, req *pb.FormatResourcesRequest) (*pb.FormatResourcesResponse, error) {
	if n := len(req.GetResources()); n > maxFormatted {
		return nil, fault.Field("resources", "has %d entries, the limit is %d", n, maxFormatted)
	}
	resp := &pb.FormatResourcesResponse{}
	for _, r := range req.GetResources() {
		ref, err := registry.ResourceRef(r)
		if err != nil {
			return nil, err
		}
		m := r.ProtoReflect()
		text, err := Describe(ref.Kind.Name(), m.Get(m.Descriptor().Fields().ByName(registry.FieldOf(ref.Kind))).Message().Interface())
		if err != nil {
			return nil, err
		}
		resp.Texts = append(resp.Texts, string(text))
	}
	return resp, nil
}
