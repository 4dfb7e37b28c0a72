package secretspec

import (
	"fmt"

	"supercluster/region/record"
)

const votePrefix = "secret-vote/"

// VoteKey returns the key of a region's vote on who takes over the secrets of a lost region in a namespace.
// The value is an AdoptionStep, which has a kind only in the region that has won.
func VoteKey(lostID string, tenant, namespace uint32) record.Key {
	return settingKey(votePrefix, lostID, tenant, namespace)
}

// TakeoverKey returns the key of the last such vote that this region has won. It outlasts the vote, so that a
// takeover can finish although the lost region returns.
func TakeoverKey(lostID string, tenant, namespace uint32) record.Key {
	return settingKey("secret-takeover/", lostID, tenant, namespace)
}

func settingKey(prefix, lostID string, tenant, namespace uint32) record.Key {
	return record.Key{Kind: record.KindSetting, Scope: record.ScopeRegion, Name: fmt.Sprintf("%s%s/%d/%d", prefix, lostID, tenant, namespace)}
}

// Votes returns the range of all keys of VoteKey.
func Votes() record.Range {
	return record.Range{Kind: record.KindSetting, Scope: record.ScopeRegion, From: votePrefix, To: record.PrefixEnd(votePrefix)}
}
