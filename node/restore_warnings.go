package node

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"supercluster/api/vault/vaultengines"
	"supercluster/node/config"
	"supercluster/region/backup"
	"supercluster/region/record"
	"supercluster/region/roster"
	rowstate "supercluster/region/state"
	"supercluster/registry"
	"supercluster/registry/rbac"
	"supercluster/secrets/rotation"
)

// inspectedKinds are the records of a backup that can cause a warning.
var inspectedKinds = []record.Kind{
	record.KindTenant, record.KindNamespace, record.KindNode, record.KindCertificate, record.KindToken, record.KindBinding, record.KindWebhook,
	record.KindAuthority, record.KindSecret, record.KindDiscovery, record.KindRegion, record.KindMember,
}

// trafficKinds show that proxies use the region.
var trafficKinds = []record.Kind{record.KindRoute, record.KindGateway, record.KindConsumer, record.KindAccess}

// inspectedRows keeps the newest version of each such record.
type inspectedRows struct {
	rows *rowstate.Memory
	last record.Key
	// hasKeys is set if the backup has keys or leases.
	hasKeys bool
	// hasTraffic is set if it has routes, gateways, consumers or access policies.
	hasTraffic bool
	// hasLogins is set if it has, or recently had, leases of database logins.
	hasLogins bool
	// hasTransit and hasStaticRoles are the same for transit keys and for static roles of a database mount.
	hasTransit, hasStaticRoles bool
}

func newInspectedRows() *inspectedRows { return &inspectedRows{rows: rowstate.NewMemory()} }

// add takes the rows of a backup in their order, in which the newest version of a record is first.
func (r *inspectedRows) add(key, value []byte) error {
	r.hasKeys = r.hasKeys || len(key) > 0 && key[0] == record.SpaceLeases
	if len(key) == 0 || key[0] != record.SpaceVersions {
		return nil
	}
	k, _, err := record.DecodeVersionKey(key)
	r.hasKeys = r.hasKeys || k.Kind == record.KindKV
	r.hasTraffic = r.hasTraffic || slices.Contains(trafficKinds, k.Kind)
	r.hasLogins = r.hasLogins || vaultengines.IsLease(k)
	r.hasTransit = r.hasTransit || vaultengines.IsKey(k)
	r.hasStaticRoles = r.hasStaticRoles || vaultengines.IsStaticRole(k)
	if err != nil || k == r.last || !slices.Contains(inspectedKinds, k.Kind) {
		return err
	}
	r.last = k
	return r.rows.Set(key, value)
}

// warnings says what will not work as expected on the restored node.
func (r *inspectedRows) warnings(ctx context.Context, c config.Server, h *backup.Header) (all []string, err error) {
	b := registry.NewBuilder(h.Region)
	grantsAccess, hasWebhooks, hasProviders := false, false, false
	var members roster.Roster
	if err := rowstate.Load(r.rows, inspectedKinds, func(rec record.Record) error {
		if rec.Key.Kind == record.KindMember {
			return json.Unmarshal(rec.Value, &members)
		}
		grantsAccess = grantsAccess || rbac.Holds(rec.Key)
		hasWebhooks = hasWebhooks || rec.Key.Kind == record.KindWebhook
		hasProviders = hasProviders || rec.Key.Kind == record.KindDiscovery
		b.Add(rec)
		return nil
	}); err != nil {
		return nil, err
	}
	view := b.View(record.Positions{})
	if h.Local {
		all = append(all, fmt.Sprintf("the backup contains the state of node %s only and may be missing the latest writes", h.Node))
	}
	all = append(all, memberWarnings(view, &members, slices.Sorted(maps.Keys(c.Members)))...)
	if role := roster.Role(c.Role); role == roster.Standby || role == roster.Replica {
		all = append(all, "role: "+c.Role+" has no effect on a restore: every restored member is a voter; add a "+c.Role+" afterwards with `supercluster members add`")
	}
	if grantsAccess {
		all = append(all, fmt.Sprintf("tokens, roles and bindings are restored as of %s, so any that were revoked or removed later are valid again; "+
			"review `supercluster token list --all` and the bindings before clients can reach the region", h.Time.UTC().Format(time.RFC3339)))
	}
	all = append(all, r.vaultWarnings(view, h.Time)...)
	peers := peerWarnings(view)
	if r.hasTraffic || len(peers) > 0 {
		all = append(all, fmt.Sprintf("API keys, passwords and access policies are restored as of %s, so proxies can accept credentials that were revoked "+
			"later, and serve routes without the policies that were added later; before proxies and `supercluster auth` can reach the region, "+
			"wait for any fence to end, and repeat the changes that no peer has returned; see docs/operations/backup.md", h.Time.UTC().Format(time.RFC3339)))
	}
	all = append(all, peers...)
	if grantsAccess && len(peers) > 0 {
		all = append(all, "peers return the revocations of tokens that had reached them; until all respond or you run "+
			"`supercluster region unfence`, restored tokens work only for administrators, and only to recover the region")
	}
	if r.hasKeys {
		all = append(all, "the backup has keys or leases, so locks return to their holders of that time; before clients can reach the region, "+
			"stop those that hold locks; see docs/operations/backup.md")
	}
	if hasWebhooks && !c.Webhooks.Paused {
		all = append(all, "the restored webhooks will send events to their receivers, starting with a gap event; for a drill, set webhooks.paused on every node")
	}
	if hasProviders && !c.Discovery.Paused {
		all = append(all, "the restored discovery providers will connect to their sources, and may register instances in Consul; for a drill, set discovery.paused on every node")
	}
	if !c.Webhooks.Paused && (r.hasLogins || rotation.ChangesOtherSystems(view)) {
		all = append(all, "the restored secrets will rotate and revoke credentials in PostgreSQL or through webhooks, which locks out the clients of "+
			"the original region; for a drill, set webhooks.paused on every node")
	}
	return append(all, r.keyWarnings(ctx, c, view)...), nil
}

// memberWarnings compares the nodes of the backup with the restored members, all of which vote.
func memberWarnings(view *registry.View, before *roster.Roster, now []string) (all []string) {
	var voters, promoted, omitted []string
	for _, n := range view.Nodes() {
		// The roster can be from before an earlier restore, after which no node has the same replica ID.
		switch m := before.Replica(n.GetReplica()); {
		case m == nil || m.Role == roster.Voter || m.Role == roster.Joining && !m.AsStandby:
			voters = append(voters, n.GetName())
		case slices.Contains(now, n.GetName()):
			promoted = append(promoted, n.GetName())
		default:
			omitted = append(omitted, n.GetName())
		}
	}
	if len(now) < len(voters) {
		all = append(all, fmt.Sprintf("the region had the nodes %s and now has only %s: a node restored with a different member list forms a second region",
			strings.Join(voters, ", "), strings.Join(now, ", ")))
	}
	if len(promoted) > 0 {
		all = append(all, fmt.Sprintf("members lists %s, which did not vote before: every restored member is a voter; to keep a standby or a read replica, "+
			"restore without it, and add it afterwards with `supercluster members add --role`", strings.Join(promoted, ", ")))
	}
	if len(omitted) > 0 {
		all = append(all, fmt.Sprintf("the standbys and read replicas of the region (%s) are not restored; stop them, delete their data directories, "+
			"and add them again with `supercluster members add --role` when the region runs", strings.Join(omitted, ", ")))
	}
	return all
}

// vaultWarnings covers the credentials of the Vault and Consul APIs, and the secrets engines.
func (r *inspectedRows) vaultWarnings(view *registry.View, at time.Time) (all []string) {
	var vault, consul, secretIDs int
	for t := range view.Policy().AllTokens() {
		switch g := t.GetGrant(); {
		case g == nil || t.Expired(at):
		case g.GetUnusable():
			secretIDs++
		case g.GetApi() == "consul":
			consul++
		default:
			vault++
		}
	}
	if vault+consul+secretIDs > 0 {
		all = append(all, fmt.Sprintf("the backup has credentials of other APIs (Vault tokens: %d, secret IDs: %d, Consul tokens: %d), "+
			"and those that were revoked or used up later are valid again; `supercluster token list --all` shows the tokens; "+
			"find the accessors of the revoked ones with `supercluster audit list DIR -o json` on each old node, and run "+
			"`supercluster token revoke ACCESSOR --tenant TENANT`; see docs/operations/backup.md", vault, secretIDs, consul))
	}
	if r.hasTransit {
		all = append(all, "the backup has transit keys; keys and versions that were created later are lost, "+
			"so their ciphertexts cannot be decrypted; restore the newest backup that you have")
	}
	if r.hasStaticRoles {
		all = append(all, "a static database role that was rotated after the backup serves a password that no longer works; "+
			"run `vault write -f MOUNT/rotate-role/NAME` for each static role")
	}
	return all
}

// peerWarnings lists the peers that the restored region trusts and waits for. It mentions sets even if the backup
// has none, because the first one may have been created later.
func peerWarnings(view *registry.View) []string {
	var peers []string
	for region := range view.Regions() {
		if !region.IsLocal() {
			peers = append(peers, region.Region.GetName())
		}
	}
	if len(peers) == 0 {
		return nil
	}
	slices.Sort(peers)
	return []string{
		fmt.Sprintf("the backup has the peers %s, and the region stays fenced until all of them have responded; a peer that was removed "+
			"later is trusted again unless another peer knows of the removal, so review `supercluster region peer ls`", strings.Join(peers, ", ")),
	}
}
