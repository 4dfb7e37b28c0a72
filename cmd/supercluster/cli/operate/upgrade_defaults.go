package operate

import (
	"fmt"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/secretspec"
)

// changedDefaults lists the defaults that differ from the previous release and that affect stored records. Each has a row
// in docs/operations/upgrade.md. The list starts empty after each release.
func changedDefaults() []changedDefault {
	return []changedDefault{
		{name: "backup-encryption", inRegion: findBackups},
		{name: "backup-retention", inRegion: findLongRetention},
		{name: "old-cli", inRegion: findOldCLI},
		{name: "group-members", inRegion: findSurvivingNamespaces},
		{name: "server-lists", inRegion: findPeeringByHand},
		{name: "service-tls", inNamespace: findServicesWithTLS},
		{name: "secret-settings", inNamespace: findSecretSettings},
		{name: "running-rollout", inNamespace: findRunningRollouts},
		{name: "etcd-snapshot", inTenant: findEtcdUsers},
		{name: "consul-intentions", inRegion: func(s *defaultsScan) error { return findConsulAuthors(s, access.AllTenants) }},
		{name: "consul-intentions", inTenant: findConsulAuthors},
	}
}

// inNamespace returns how a record is listed, and the arguments that select it in a command.
func inNamespace(n *pb.Namespace, kind, name string) (record, arguments string) {
	record = fmt.Sprintf("%s %s/%s/%s", kind, n.GetTenant(), n.GetName(), name)
	return record, fmt.Sprintf("%s %s -t %s -n %s", kind, cli.ShellWord(name), n.GetTenant(), n.GetName())
}

func findBackups(s *defaultsScan) error {
	status, err := scanCall(s, s.client.Cluster.GetStatus, &pb.GetStatusRequest{})
	if err != nil {
		return err
	}
	region := "region " + status.GetRegion()
	scheduled := "These schedules will be encrypted for the region's key, which a restore then requires. " +
		"To keep plaintext, run after the upgrade"
	if key := status.GetSecrets(); key.GetKeyId() != "" || key.GetKms() != "" {
		s.report(region, "`backup create` will encrypt for the region's key, so keep a copy of that key. To keep plaintext, run",
			"supercluster backup create --plaintext --out DIR")
	} else {
		s.report(region, "`backup create` will require --recipient or --plaintext, because the region has no key",
			`supercluster backup create --recipient "$(supercluster backup keygen backup.key)" --out DIR`)
		scheduled = "These schedules continue in plaintext, but their documents will be rejected unless they say so. Run after the upgrade"
	}
	schedules, err := s.resources("backup-schedule", nil)
	for _, r := range schedules {
		if schedule := r.GetBackupSchedule(); len(schedule.GetRecipients()) == 0 && !schedule.GetPlaintext() {
			record := "backup-schedule " + schedule.GetName()
			s.report(record, scheduled, fmt.Sprintf("{ supercluster get %s; echo 'plaintext: true'; } | supercluster apply -f -", record))
		}
	}
	return err
}

func findLongRetention(s *defaultsScan) error {
	schedules, err := s.resources("backup-schedule", nil)
	for _, r := range schedules {
		if schedule := r.GetBackupSchedule(); registry.KeepRetention(schedule, &pb.BackupSchedule{}) != nil {
			record := "backup-schedule " + schedule.GetName()
			s.report(record, "A document that omits `keep` or `every` will be rejected. Copy them to your files from", "supercluster get "+record)
		}
	}
	return err
}

// findOldCLI always reports the region, because servers do not record which CLIs call them.
func findOldCLI(s *defaultsScan) error {
	status, err := scanCall(s, s.client.Cluster.GetStatus, &pb.GetStatusRequest{})
	if err != nil {
		return err
	}
	s.report("region "+status.GetRegion(),
		"`backup create`, `secret destroy` and `delete secret` will fail with the CLI of 0.5.0. Find it on the hosts of such jobs with",
		"supercluster version")
	return nil
}

func findSurvivingNamespaces(s *defaultsScan) error {
	federation, err := scanCall(s, s.client.Federation.GetFederation, &pb.GetFederationRequest{})
	if fault.Is(err, fault.Unsupported) { // a region without an identity is in no group
		return nil
	}
	for _, n := range federation.GetGroup().GetNamespaces() {
		s.report(fmt.Sprintf("namespace %s/%s", n.GetTenant(), n.GetNamespace()),
			"Do not turn `survive` off before all regions are upgraded. A document that does so or changes the group's members "+
				"will be rejected. Compare your files with",
			fmt.Sprintf("supercluster get namespace %s -t %s", n.GetNamespace(), n.GetTenant()))
	}
	return err
}

func findPeeringByHand(s *defaultsScan) error {
	federation, err := scanCall(s, s.client.Federation.GetFederation, &pb.GetFederationRequest{})
	if fault.Is(err, fault.Unsupported) { // a region without an identity has no peers
		return nil
	}
	if region := federation.GetRegion(); len(federation.GetPeers()) > 0 && len(region.GetSharedTenants()) == 0 {
		s.report("region "+region.GetName(),
			"A client without a token of this region must name the region, unless members advertise the addresses that it lists. Use",
			fmt.Sprintf("--server %s=ADDRESS,ADDRESS", region.GetName()))
	}
	return err
}

func findServicesWithTLS(s *defaultsScan, n *pb.Namespace) error {
	services, err := s.resources("service", n)
	for _, r := range services {
		// A route with `to` writes its whole service itself.
		if service := r.GetService(); service.GetTls() != nil && service.GetMetadata()[registry.RouteMark] == "" {
			record, arguments := inNamespace(n, "service", service.GetName())
			s.report(record, "A document that omits `tls` will be rejected. Copy the setting to your files from",
				"supercluster get "+arguments)
		}
	}
	return err
}

func findSecretSettings(s *defaultsScan, n *pb.Namespace) error {
	secrets, err := s.resources("secret", n)
	for _, r := range secrets {
		secret := r.GetSecret()
		protected := len(secret.GetRegions()) > 0 || secret.GetRotation() != nil || secret.GetMaxVersions() > secretspec.DefaultMaxVersions
		if protected && secret.GetStatus().GetHome() == "" {
			record, arguments := inNamespace(n, "secret", secret.GetName())
			s.report(record, "A document that omits `regions`, `rotation` or `max_versions` will be rejected. Copy them to your files from",
				"supercluster get "+arguments)
		}
	}
	return err
}

func findRunningRollouts(s *defaultsScan, n *pb.Namespace) error {
	request := &pb.ListRolloutsRequest{Tenant: n.GetTenant(), Namespace: n.GetName()}
	rollouts, err := scanList(s, s.client.Rollouts.ListRollouts, request, (*pb.ListRolloutsResponse).GetRollouts)
	for _, r := range rollouts {
		if r.GetState() == pb.RolloutState_ROLLOUT_STATE_RUNNING || r.GetState() == pb.RolloutState_ROLLOUT_STATE_WAITING {
			record, arguments := inNamespace(n, r.GetKind(), r.GetName())
			s.report(record, "Another write of these policies will be a conflict until their rollouts end. To end one, run",
				"supercluster rollout stop "+arguments)
		}
	}
	return err
}

func findEtcdUsers(s *defaultsScan, tenant string) error {
	request := &pb.ListTokensRequest{Tenant: tenant, All: true}
	credentials, err := scanList(s, s.client.RBAC.ListTokens, request, (*pb.ListTokensResponse).GetTokens)
	var namespaces []string
	for _, c := range credentials {
		if c.GetApi() == "etcd" && c.GetName() != "root" && !slices.Contains(namespaces, c.GetNamespace()) {
			namespaces = append(namespaces, c.GetNamespace())
			s.report(fmt.Sprintf("namespace %s/%s", tenant, c.GetNamespace()),
				"While etcd's authentication is enabled, a snapshot will require the role root. In your backup jobs, use",
				"etcdctl --user root snapshot save FILE")
		}
	}
	return err
}

// findConsulAuthors lists the roles that manage Consul's ACLs and cannot list all intentions. Their subjects may have that
// permission through another role.
func findConsulAuthors(s *defaultsScan, tenant string) error {
	roles, err := s.resources("role", &pb.Namespace{Tenant: tenant})
	for _, r := range roles {
		role := r.GetRole()
		has := func(kind string, allNames bool, verbs ...string) bool {
			return slices.ContainsFunc(role.GetRules(), func(rule *pb.RoleRule) bool {
				return includes(rule.GetKinds(), kind) && includes(rule.GetVerbs(), verbs...) &&
					(!allNames || len(rule.GetNames()) == 0 || includes(rule.GetNames()))
			})
		}
		if has("consul-acl", false, "get", "put") && !has("intention", true, "list") {
			scope := "-t " + tenant
			if tenant == access.AllTenants {
				scope = "--region-wide"
			}
			s.report(fmt.Sprintf("role %s/%s", tenant, role.GetName()),
				"Creating a Consul token with a rule for a service, or reading its secret, will require `list` on `intention`. Add it to",
				fmt.Sprintf("supercluster get role %s %s", cli.ShellWord(role.GetName()), scope))
		}
	}
	return err
}

// includes reports whether a list in a rule has the wildcard or one of the values.
func includes(list []string, values ...string) bool {
	return slices.ContainsFunc(list, func(item string) bool { return item == "*" || slices.Contains(values, item) })
}
