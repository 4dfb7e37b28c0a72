package standalone

import (
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
)

// addConsumers stages the consumers among the records that differ. Those that next lacks are deleted together with the routes.
func (s *stages) addConsumers(served *registry.View, next *configuration, differences map[record.Key]bool) {
	for key := range differences {
		if key.Kind != record.KindConsumer {
			continue
		}
		in, _ := served.NamespaceNamed(key.Tenant, key.Namespace)
		name := registry.ConsumerKey{NamespaceKey: in, Name: key.Name}
		if was := consumerOf(served, name); was != nil {
			s.before = append(s.before, stored(served, record.KindConsumer, acceptedByBoth(was, consumerOf(next.view, name)))...)
		}
	}
	for _, rec := range next.ordered {
		if rec.Key.Kind == record.KindConsumer && differences[rec.Key] {
			s.after = append(s.after, rec)
		}
	}
}

func consumerOf(v *registry.View, name registry.ConsumerKey) *pb.Consumer {
	if c, ok := v.Consumer(name); ok {
		return c.Message
	}
	return nil
}

// acceptedByBoth returns a consumer with only the credentials that its next version, which may be nil, has too. A consumer whose
// plan changes has no plan, which is safe because rules can only allow a plan.
func acceptedByBoth(was, wanted *pb.Consumer) *pb.Consumer {
	both := proto.CloneOf(was)
	both.Keys, both.PasswordHash = nil, ""
	if was.GetPlan() != wanted.GetPlan() {
		both.Plan = ""
	}
	if wanted.GetDisabled() {
		return both
	}
	if was.GetPasswordHash() == wanted.GetPasswordHash() && registry.Username(was) == registry.Username(wanted) {
		both.PasswordHash = was.GetPasswordHash()
	}
	for _, key := range was.GetKeys() {
		i := slices.IndexFunc(wanted.GetKeys(), func(k *pb.ConsumerKey) bool { return k.GetHash() == key.GetHash() })
		if i < 0 {
			continue
		}
		key = proto.CloneOf(key)
		end := wanted.GetKeys()[i].GetExpires()
		if end != nil && (key.GetExpires() == nil || end.AsTime().Before(key.GetExpires().AsTime())) {
			key.Expires = end
		}
		both.Keys = append(both.Keys, key)
	}
	return both
}

// awaitConsumers waits until the proxy has no outdated consumer. Unlike other resources, these are not acknowledged.
func (r *Region) awaitConsumers(ctx context.Context) {
	v := r.store.served.View()
	outdated := func(c *pb.Consumer) bool {
		in := registry.NamespaceOf(c.GetTenant(), c.GetNamespace())
		return !proto.Equal(c, consumerOf(v, registry.ConsumerKey{NamespaceKey: in, Name: c.GetName()}))
	}
	poll(ctx, maxProxyWait, func() bool { return r.cfg.Consumers == nil || !slices.ContainsFunc(r.cfg.Consumers(), outdated) })
}
