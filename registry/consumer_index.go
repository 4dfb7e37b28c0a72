package registry

import (
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
)

// The index of targets also finds consumers by their credentials, so that the write of a consumer
// does not read all others.

func usernameIndex(username string) string {
	return policyIndex(record.KindConsumer, "u"+username+"\x00")
}

func keyHashIndex(hash string) string { return policyIndex(record.KindConsumer, "k"+hash+"\x00") }

// credentialIndexes returns the entries of a consumer in the index; none for other records.
func credentialIndexes(p policyView) (all []string) {
	c, ok := p.(*ConsumerView)
	if !ok {
		return nil
	}
	if username := Username(c.Message); username != "" {
		all = append(all, usernameIndex(username)+c.Message.GetName())
	}
	for _, k := range c.Message.GetKeys() {
		all = append(all, keyHashIndex(k.GetHash())+c.Message.GetName())
	}
	return all
}

// reindexConsumer replaces the credentials of a consumer in the index.
func reindexConsumer(p *contentsStep, old, now policyView) {
	for _, at := range credentialIndexes(old) {
		p.targets.Delete(at)
	}
	for _, at := range credentialIndexes(now) {
		p.targets.Set(at, struct{}{})
	}
}

// otherHolder returns the name of a consumer other than m that has the credential of an index
// prefix; empty if there is none.
func otherHolder(v *View, in NamespaceKey, prefix string, m *pb.Consumer) (holder string) {
	c, ok := v.contents(in.Tenant, in.Namespace)
	if !ok {
		return ""
	}
	c.targets.Ascend(prefix, func(at string, _ struct{}) bool {
		name, has := strings.CutPrefix(at, prefix)
		if has && name != m.GetName() {
			holder = name
		}
		return has && holder == ""
	})
	return holder
}
