package standalone

import (
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
)

// addConsumers stages the consumers among the records that differ. Credentials are revoked before the routes change. Names, plans and new
// credentials wait only if access policies change too, because waiting fails requests that both versions admit.
func (s *stages) addConsumers(served *registry.View, next *configuration, differences map[record.Key]bool) {
	var rulesDiffer, rulesReplaced bool
	holders := map[string]*pb.Consumer{} // by namespace and the hash of a credential
	for key := range differences {
		in, _ := served.NamespaceNamed(key.Tenant, key.Namespace)
		if key.Kind == record.KindAccess {
			rulesDiffer = true
			for p := range served.TrafficPolicies(key.Kind, in.Tenant, in.Namespace) {
				rulesReplaced = rulesReplaced || p.Policy.GetName() == key.Name
			}
		} else if key.Kind == record.KindConsumer {
			c := consumerOf(next.view, registry.ConsumerKey{NamespaceKey: in, Name: key.Name})
			for _, hash := range credentials(c) {
				holders[hash] = c
			}
		}
	}
	for key := range differences {
		in, _ := served.NamespaceNamed(key.Tenant, key.Namespace)
		name := registry.ConsumerKey{NamespaceKey: in, Name: key.Name}
		was := consumerOf(served, name)
		if key.Kind != record.KindConsumer || was == nil {
			continue
		}
		wanted := consumerOf(next.view, name)
		for _, hash := range credentials(was) {
			if wanted == nil && !rulesDiffer {
				wanted = holders[hash] // it was renamed
			}
		}
		both := acceptedByBoth(was, wanted)
		if rulesDiffer && was.GetPlan() != wanted.GetPlan() {
			both.Plan = "" // rules can only allow a plan
		}
		s.before = append(s.before, stored(served, record.KindConsumer, both)...)
	}
	for _, rec := range next.ordered {
		if rulesReplaced && rec.Key.Kind == record.KindConsumer && differences[rec.Key] {
			s.after = append(s.after, rec)
		}
	}
}

// credentials returns the hashes of a consumer, which may be nil, each with its namespace.
func credentials(c *pb.Consumer) (hashes []string) {
	in := c.GetTenant() + "/" + c.GetNamespace() + "/"
	for _, key := range c.GetKeys() {
		hashes = append(hashes, in+key.GetHash())
	}
	if c.GetPasswordHash() != "" {
		hashes = append(hashes, in+c.GetPasswordHash())
	}
	return hashes
}

func consumerOf(v *registry.View, name registry.ConsumerKey) *pb.Consumer {
	if c, ok := v.Consumer(name); ok {
		return c.Message
	}
	return nil
}

// acceptedByBoth returns a consumer with only the credentials that its next version, which may be nil, has too.
func acceptedByBoth(was, wanted *pb.Consumer) *pb.Consumer {
	both := proto.CloneOf(was)
	both.Keys, both.PasswordHash = nil, ""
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
