package resource

import (
	"context"
	"regexp"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/region/record"
	"supercluster/registry"
)

// Servers of earlier versions have neither CheckResources nor ApplyResources. The CLI then validates
// the documents itself and writes them one by one, policies first.

func (r *applyRun) planWithoutServer(ctx context.Context, all []applied) ([]applyStep, error) {
	if err := r.rejected(rehearse(r.storedRivals(ctx, all), all)); err != nil {
		return nil, err
	}
	if r.dry {
		if err := dryRun(ctx, r.a, r.c, all); err != nil {
			return nil, err
		}
	}
	steps := make([]applyStep, len(all))
	for i := range all {
		steps[i].documents = []*applied{&all[i]}
	}
	return steps, nil
}

// storedRivals reads the stored records that documents may conflict with. It skips those that it
// cannot read: the write still validates against them.
func (r *applyRun) storedRivals(ctx context.Context, all []applied) (stored []registry.Item) {
	listed := map[registry.Ref]bool{}
	for _, x := range all {
		list := x.Item().Ref
		_, policy := x.Message.(registry.TrafficPolicy)
		list.Name = ""
		if x.Kind == record.KindConfig {
			list.Kind = record.KindSchema
		} else if !policy && x.Kind != record.KindConsumer {
			continue
		}
		if listed[list] {
			continue
		}
		listed[list] = true
		found, _ := cli.Pages(func(token string) ([]*pb.Resource, string, error) {
			ctx, cancel := context.WithTimeout(ctx, r.a.Flags.Timeout)
			defer cancel()
			resp, err := r.c.Resources.ListResources(ctx, &pb.ListResourcesRequest{
				Kind: list.Kind.Name(), Tenant: list.Tenant, Namespace: list.Namespace, PageSize: cli.PageSize, PageToken: token,
			})
			return resp.GetResources(), resp.GetNextPageToken(), err
		})
		for _, resource := range found {
			_, m, _, _ := Unwrap(resource)
			stored = append(stored, registry.ItemOf(list.Kind, m))
		}
	}
	return stored
}

// rehearse validates documents against each other and against some stored records.
func rehearse(stored []registry.Item, all []applied) (found problems) {
	draft := registry.NewDraft(registry.Empty(""), true, registry.Write{})
	put := func(x registry.Item) error {
		draft.AddNamespace(x.NamespaceKey)
		_, _, err := draft.Put(x)
		return err
	}
	for _, x := range stored {
		_ = put(x) // one that today's rules reject is no fault of the file
	}
	for i := range all {
		// Only a server can encrypt the secrets of certificates and webhooks.
		if x := all[i].Item(); x.Transactional() && x.Kind != record.KindCertificate && x.Kind != record.KindWebhook {
			if err := put(x); err != nil {
				found.add(&all[i], err, false)
			}
		}
	}
	return found
}

var missingWarning = regexp.MustCompile(`^there is no (route|gateway|service) "([^"]+)"|^(service) "([^"]+)" has no instance`)

// comesLater reports whether a warning says that something is missing which a later document writes.
func (r *applyRun) comesLater(warning string) bool {
	m := missingWarning.FindStringSubmatch(warning)
	if m == nil {
		return false
	}
	if r.position == nil {
		r.position = map[[2]string]int{}
		for i, x := range r.all {
			key := [2]string{x.Kind.Name(), x.Name}
			if in, ok := x.Message.(*pb.Instance); ok {
				key = [2]string{record.KindService.Name(), in.GetService()}
			}
			r.position[key] = i
		}
	}
	return r.position[[2]string{m[1] + m[3], m[2] + m[4]}] > len(r.results)
}
