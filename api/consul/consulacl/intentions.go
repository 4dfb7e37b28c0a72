package consulacl

import (
	"slices"

	"supercluster/region/record"
	"supercluster/registry/access"
	"supercluster/registry/consulname"
)

const (
	spelledIntentions = IntentionNames + "service/"
	nativeIntentions  = IntentionNames + "native/"
)

// IntentionNamesOf returns the names of the kind consul-acl that the intentions of a service require. The first has the
// spelling of the service, and the second its name in the registry, which its other spellings share.
func IntentionNamesOf(service string) [2]string {
	return [2]string{spelledIntentions + service, nativeIntentions + consulname.Service(service) + "/"}
}

// intentionLevel returns the access to intentions of a merged rule for a service. Unless the rule has its own,
// whoever may read the service may read them.
func (r Rule) intentionLevel() Level {
	switch {
	case r.Intentions != Unset:
		return r.Intentions
	case r.Level == Deny:
		return Deny
	}
	return Read
}

// intentionPatterns returns the patterns for the intentions of a rule's services. native is the result of pattern.
func (r Rule) intentionPatterns(native access.NameRule[Level]) []access.NameRule[Level] {
	level := r.intentionLevel()
	all := []access.NameRule[Level]{
		{Name: spelledIntentions + r.Name, Prefix: r.Prefix, Value: level},
		{Name: nativeIntentions + native.Name, Prefix: native.Prefix, Value: level},
	}
	if level != Deny {
		all = append(all, access.NameRule[Level]{Name: NameSomeIntentions, Value: Read})
	}
	return all
}

// intentions returns the native permissions on intentions. The names of native intentions do not start with their
// destination, so these are what the rules give for every service.
func intentions(rules []Rule) []access.NameRange {
	level, coversAll := Unset, false
	for _, r := range rules {
		if r.Resource == service {
			level, coversAll = least(level, r.intentionLevel()), coversAll || r.Prefix && r.Name == ""
		}
	}
	all := slices.Concat(reads, writes)
	switch {
	case !coversAll || level == Deny:
		return nil
	case level == Write:
		return []access.NameRange{
			{Kind: record.KindIntention, Verbs: all},
			{Kind: record.KindMesh, Verbs: all, From: DefaultMeshPolicy, To: DefaultMeshPolicy + "\x00"},
		}
	}
	return []access.NameRange{{Kind: record.KindIntention, Verbs: reads}}
}
