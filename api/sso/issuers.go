package sso

import (
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/auth/oidc"
	"supercluster/registry/rbac"
)

const (
	settingPrefix = rbac.IssuerPrefix
	maxIssuers    = 64
	// keepKeys is how long fetched keys are used before they are fetched again.
	keepKeys  = 5 * time.Minute
	clockSkew = time.Minute
)

// issuer is a decoded issuer record. It is immutable.
type issuer struct {
	*pb.Issuer
	revision uint64
	// rules is nil if this version does not understand the record. The issuer then accepts no JWT,
	// because an unknown setting may be a restriction.
	rules *oidc.Rules
}

func decodeIssuer(s rbac.Setting) *issuer {
	i := &issuer{Issuer: &pb.Issuer{}, revision: s.Revision}
	err := proto.Unmarshal(s.Value, i.Issuer)
	i.Name = strings.TrimPrefix(s.Name, settingPrefix)
	var keys oidc.Keys
	if err == nil && i.GetKeys() != "" {
		keys, err = oidc.ParseKeys("keys", i.GetKeys())
	}
	if err == nil && len(i.ProtoReflect().GetUnknown()) == 0 && len(i.GetAudiences()) > 0 {
		i.rules = &oidc.Rules{
			Source: sourceOf(i.Issuer), Keys: keys, Keep: keepKeys,
			Algorithms: i.GetAlgorithms(), Audiences: i.GetAudiences(), ClockSkew: clockSkew,
		}
	}
	return i
}

func sourceOf(i *pb.Issuer) oidc.Source {
	return oidc.Source{Issuer: i.GetUrl(), URL: i.GetJwksUrl(), CA: i.GetCa()}
}

// sameUsers reports whether a name means the same user in two versions of an issuer.
func sameUsers(a, b *pb.Issuer) bool {
	return a.GetType() == b.GetType() && a.GetUrl() == b.GetUrl() && a.GetUserClaim() == b.GetUserClaim()
}

// issuerSet holds the issuers of a region, sorted by name, and the JWTs that they have accepted.
// A change to any issuer creates a new set.
type issuerSet struct {
	all      []*issuer
	accepted cache
}

// named returns the issuer with a name, or nil.
func (s *issuerSet) named(name string) *issuer {
	if n := slices.IndexFunc(s.all, func(i *issuer) bool { return i.GetName() == name }); n >= 0 {
		return s.all[n]
	}
	return nil
}

// update returns the set of a policy, which is s itself if no issuer has changed.
func (s *issuerSet) update(policy *rbac.Policy) *issuerSet {
	var all []*issuer
	for setting := range policy.Settings(settingPrefix) {
		i := s.named(strings.TrimPrefix(setting.Name, settingPrefix))
		if i == nil || i.revision != setting.Revision {
			i = decodeIssuer(setting)
		}
		all = append(all, i)
	}
	if slices.Equal(all, s.all) {
		return s
	}
	return &issuerSet{all: all}
}
