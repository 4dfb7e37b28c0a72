package registry

import (
	"strings"

	"supercluster/internal/base/tree"
	"supercluster/region/record"
)

// stubOf returns what stands for an intention in contents.intentions. Its text is the destination, followed by the key,
// which may be too long for an offset.
func stubOf(destination, key string) *packedIntention {
	return &packedIntention{text: destination + key, sourceAt: uint8(len(destination)), stub: true}
}

// parts returns the destination, and the key in contents.policies.
func (i *packedIntention) parts() (destination, key string) {
	if i.stub {
		return i.text[:i.sourceAt], i.text[i.sourceAt:]
	}
	return i.text[i.destinationAt:i.sourceAt], i.text[:i.destinationAt]
}

// byDestination is the order of contents.intentions.
func byDestination(a, b *packedIntention) bool {
	first, key := a.parts()
	second, other := b.parts()
	if order := strings.Compare(first, second); order != 0 {
		return order < 0
	}
	return key < other
}

// indexed returns the item of an intention in contents.intentions.
func indexed(p policyView) *packedIntention {
	if whole, ok := p.(*IntentionView); ok {
		return stubOf(whole.target().Name, policyIndex(record.KindIntention, whole.Message.GetName()))
	}
	return p.(*packedIntention)
}

// reindexIntention is retarget for an intention.
func (s *step) reindexIntention(p *contentsStep, old, now policyView) {
	if s.building {
		return // see indexIntentions
	}
	if old != nil {
		tree.Items(p.intentions).Delete(indexed(old))
		s.changes.target(old.(targeted).target())
	}
	if now != nil {
		tree.Items(p.intentions).Set(indexed(now))
		s.changes.target(now.(targeted).target())
	}
}

// indexIntentions fills contents.intentions when a view has been built. Appending in order costs a fraction of inserting.
func (p *contentsStep) indexIntentions() {
	groups, prefix := map[string][]*packedIntention{}, policyIndex(record.KindIntention, "")
	tree.Of(p.policies).Ascend(prefix, func(at string, policy policyView) bool {
		if !strings.HasPrefix(at, prefix) {
			return false
		}
		i := indexed(policy)
		destination, _ := i.parts()
		groups[destination] = append(groups[destination], i)
		return true
	})
	p.intentions = tree.NewSet(byDestination)
	for _, destination := range sortedKeys(groups) {
		for _, i := range groups[destination] {
			tree.Items(p.intentions).Load(i)
		}
	}
}
