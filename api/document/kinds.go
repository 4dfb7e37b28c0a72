package document

import (
	"context"
	"embed"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
)

// examples has a file KIND.yaml for each kind.
//
//go:embed examples
var examples embed.FS

// acronyms capitalizes the words that the table of kinds has in lowercase for messages.
var acronyms = strings.NewReplacer("waf", "WAF")

// ListKinds lists the kinds of ResourceService.
func (*Service) ListKinds(context.Context, *pb.ListKindsRequest) (*pb.ListKindsResponse, error) {
	resp := &pb.ListKindsResponse{}
	for _, name := range slices.Sorted(slices.Values(registry.ResourceKinds())) {
		resp.Kinds = append(resp.Kinds, kindInfo(record.KindNamed(name)))
	}
	return resp, nil
}

func kindInfo(k record.Kind) *pb.KindInfo {
	row, traits := registry.KindOf(k), registry.TraitsOf(k)
	one := acronyms.Replace(row.Words.One)
	info := &pb.KindInfo{
		Name: k.Name(), Title: strings.ToUpper(one[:1]) + one[1:], Plural: acronyms.Replace(row.Words.Many),
		Scope: "region", Field: string(registry.FieldOf(k)), RegionWide: traits.RegionWide,
		ConditionalPut: traits.ConditionalPut, ConditionalDelete: traits.ConditionalDelete,
		Example: "kind: " + k.Name() + "\nname: example\n",
	}
	switch {
	case traits.InNamespace:
		info.Scope = "namespace"
	case traits.InTenant:
		info.Scope = "tenant"
	}
	for _, verb := range row.Verbs {
		info.Verbs = append(info.Verbs, string(verb))
	}
	if row.Watch.Access != nil && !slices.Contains(info.GetVerbs(), "watch") {
		info.Verbs = append(info.Verbs, "watch")
	}
	if text, err := examples.ReadFile("examples/" + k.Name() + ".yaml"); err == nil {
		info.Example = string(text)
	}
	return info
}
