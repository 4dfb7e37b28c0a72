package transfer

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/vault/vaultengines"
	"supercluster/internal/base/fault"
	"supercluster/internal/security/redact"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry/rbac"
)

// maxHolders limits the leases that an error names.
const maxHolders = 10

// Count is the number of records of one sort.
type Count struct {
	// What is a plural, such as "keys".
	What  string `json:"what"`
	Count uint64 `json:"count"`
}

// Dependent is a token or a database lease that ends with a token of a region.
type Dependent struct {
	// What names it, Region is the ID of that region, and Parent the accessor of its token.
	What, Region, Parent string
	// Shared is set if a shared token gives the parent its roles.
	Shared *pb.SharedToken
}

// Survey describes the data of a namespace.
type Survey struct {
	// Counts omits the copies that their homes can send again.
	Counts []Count `json:"counts,omitempty"`
	// Encrypted is set if moving it requires keys.
	Encrypted bool `json:"encrypted,omitempty"`
	// SentTo has the IDs of the regions that get copies, each with one such record.
	SentTo     map[string]string `json:"sent_to,omitempty"`
	Dependents []Dependent       `json:"-"`
	// EtcdRoot is set if etcd has the user root.
	EtcdRoot bool `json:"etcd_root,omitempty"`
	// LocalTokens is set if some of Consul's tokens must be valid in this region only.
	LocalTokens bool `json:"local_tokens,omitempty"`
}

// String lists the counts.
func (s Survey) String() string {
	parts := make([]string, len(s.Counts))
	for i, n := range s.Counts {
		parts[i] = fmt.Sprintf("%s (%d)", n.What, n.Count)
	}
	return strings.Join(parts, ", ")
}

// Survey reads the namespace. It needs no keys.
func (s *Space) Survey() (Survey, error) {
	out := Survey{SentTo: map[string]string{}}
	err := state.EachRouted(s.rows, s.tenant, s.namespace, func(rec *record.Record) bool {
		what := state.RoutedName(rec)
		s.inspect(&out, rec)
		if s.followed(rec) != "" || what == "" {
			return true
		}
		at := slices.IndexFunc(out.Counts, func(n Count) bool { return n.What == what })
		if at < 0 {
			at, out.Counts = len(out.Counts), append(out.Counts, Count{What: what})
		}
		out.Counts[at].Count++
		return true
	})
	return out, err
}

// followed returns the ID of the region that can send a record again, or "" if the record is no such copy.
func (s *Space) followed(rec *record.Record) (home string) {
	if m := (&pb.Secret{}); rec.Key.Kind == record.KindSecret && proto.Unmarshal(rec.Value, m) == nil {
		if m.GetStatus().GetReplicationProblem() == "" {
			home = m.GetStatus().GetHomeId()
		}
	} else if m := (&pb.TLSCertificate{}); rec.Key.Kind == record.KindCertificate && proto.Unmarshal(rec.Value, m) == nil {
		home = m.GetOrigin()
	}
	if home == "" {
		return ""
	}
	if _, known := s.view.RegionNamed(home); !known {
		return ""
	}
	return home
}

// inspect adds what matters about a record to a survey.
func (s *Space) inspect(out *Survey, rec *record.Record) {
	id := idOf(rec.Key)
	switch {
	case id.Kind == record.KindSecret:
		m := &pb.Secret{}
		_ = proto.Unmarshal(rec.Value, m) // a damaged one moves as it is
		for _, r := range m.GetStatus().GetReplicas() {
			out.SentTo[r.GetRegionId()] = describe(id)
		}
	case id.Kind == record.KindCertificate:
		m := &pb.TLSCertificate{}
		_ = proto.Unmarshal(rec.Value, m)
		for _, region := range m.GetRegions() {
			out.SentTo[region] = describe(id)
		}
		out.Encrypted = true
	case id.Kind == record.KindToken:
		m := &pb.StoredToken{}
		_ = proto.Unmarshal(rec.Value, m)
		out.Encrypted = out.Encrypted || m.GetGrant().GetSealed() != nil
		if a := rbac.AncestryOf(m.GetGrant().GetParentRegion()); a.Origin != "" {
			out.Dependents = append(out.Dependents, Dependent{describe(id), a.Region(), m.GetGrant().GetParent(), a.SharedRoot()})
		}
	case id.Kind == record.KindVaultEngine && strings.HasPrefix(id.Name, "lease/"):
		var lease vaultengines.Lease
		_ = json.Unmarshal(rec.Value, &lease)
		if h := lease.Holder; h.Region != "" {
			out.Dependents = append(out.Dependents, Dependent{describe(id), rbac.AncestryOf(h.Region).Region(), h.Accessor, h.Shared()})
		}
	case id.Kind == record.KindSecretValue || isSealedSetting(id) || isUser(id):
		out.Encrypted, out.EtcdRoot = true, out.EtcdRoot || id == etcdRootUser
	case id == ID{record.KindSetting, loginSettings + "consul/settings"}:
		var settings struct{ EnforceLocalTokens bool }
		out.LocalTokens = json.Unmarshal(rec.Value, &settings) != nil || settings.EnforceLocalTokens
	}
}

// CheckLeases fails while the namespace has leases, and names their holders.
func (s *Space) CheckLeases() error {
	leases, err := state.Leases(s.rows, record.LeaseKey{Tenant: s.tenant, Namespace: s.namespace}, maxHolders+1)
	if err != nil || len(leases) == 0 {
		return err
	}
	var named []string
	for _, l := range leases[:min(len(leases), maxHolders)] {
		text := "lease " + record.LeaseHex(l.ID)
		if l.Session != "" {
			text = "session " + l.Session
		}
		if l.Owner != "" {
			text += fmt.Sprintf(" of %q", redact.All(l.Owner))
		}
		named = append(named, text)
	}
	if len(leases) > maxHolders {
		named = append(named, "and more")
	}
	return fault.New(fault.Conflict, "leases cannot move to another store, and namespace %q has %s; stop their holders, or revoke them",
		s.in.Namespace, strings.Join(named, ", "))
}
