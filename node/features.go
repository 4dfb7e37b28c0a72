package node

import (
	"cmp"
	"context"
	"errors"

	"supercluster/api/secrets"
	"supercluster/node/devmode"
	"supercluster/xds/readdress"
)

// newFeatures returns the features of a node in the order in which they start. They stop in the reverse order.
// A feature whose component others use is created above the list.
func newFeatures(p *process, api *pendingAPI) ([]feature, *devmode.Node, error) {
	later := &late{}
	e, storage := newStorage(p, later)
	if storage.err != nil {
		return nil, nil, storage.err
	}
	auditLog, auditing := newAudit(e)
	keys, keyRing := newKeyRing(e, later)
	authority, meshCA := newMeshCA(e, keys.ring, later)
	checker, healthChecks := newHealth(e)
	e.observed = checker.Observed()
	proxies, xdsServer := newXDS(e, keys.envelope, authority, api, later)
	schedules, backups := newBackupSchedules(e, keys.ring, api, later)
	if err := errors.Join(auditing.err, keyRing.err, meshCA.err, xdsServer.err, backups.err); err != nil {
		return nil, nil, err
	}
	dnsServer := newDNS(e, later) // opens its port before federation does
	peers, federating := newFederation(e, proxies, schedules, api, later)
	if err := cmp.Or(dnsServer.err, federating.err); err != nil {
		return nil, nil, err
	}
	replicas, secretReplication := newSecretReplication(e, keys, peers)
	controller, drains := newDrains(e, proxies, peers, later, auditLog)
	runner, stagedRollouts := newRollouts(e, proxies, later)
	host, hosting := newGroupHost(e, peers, runner, keys, groupServices(e, checker, auditLog, api), api)
	sender, sharedAccess := newSharedAccess(e, peers, host)
	engines, rotating := newSecretRotation(e, keys, replicas, checker, auditLog)
	*later = late{ring: keys.ring, xds: proxies, drains: controller, federation: peers, sharing: sender, replicas: replicas, group: host}

	features := []feature{
		task("telemetry", p.telemetry.Run),
		newReload(p, keys.ring),
		newTLSFiles(e, authority, api),
		task("admin", p.serveAdmin),
		task("probe", func(ctx context.Context) error { return serveProbe(ctx, p.listeners.probe) }),
		newAPIAssembly(e, api),
		task("join progress", e.showProgress),
		newRecall(p, peers), // before the storage, which waits for it
		storage,
		auditing,         // before everything that records entries
		newFloor(e, api), // everything below can rely on the feature level of the previous release
		task("region name", regionNameCheck{p.config, p.identity, e.region, peers}.run),
		keyRing,
		meshCA,
		newKeyMaintenance(e, keys),
		backups, // before the API, so that they stop after its last write
		newWebhooks(e, keys.envelope, checker),
		newSecretExpiry(e, keys.store),
		newOverrides(e),
		task("virtual addresses", readdress.Task{Region: e.region, Views: e.live, Log: p.telemetry.Log()}.Run),
		rotating,
		newAuthentication(e, peers, api, later),
		newDiscovery(e, keys.store, checker, auditLog),
		dnsServer,
		xdsServer,
		healthChecks, // after the slow features, because TTLs run from here and heartbeats need the API
		stagedRollouts,
		drains,
		newACME(e, keys.envelope, checker, nil),
		newTokens(e, api), // before the API, so that `rbac init` works as soon as the node is ready
		task("metrics export", p.telemetry.ExportMetrics),
		newAPIListeners(p, api, keys.ring),
		task("xds streams", proxies.Drain), // stops before the API, which would wait for streams that clients never end
		newLimits(e),
		federating,
		hosting, // uses the port of federation
		newDiskProbe(e, later),
		newProxyDependencies(e, peers),
		newRemovalWatch(peers),
		sharedAccess,
		secretReplication,
		newRetirement(e, peers, keys, auditLog, api, later),
		newUpgradeSteps(e, engines, peers),
		newSystemdStatus(e),
	}
	return features, &devmode.Node{
		Name: p.config.Region, Telemetry: p.telemetry, Identity: p.identity, Region: e.region, Live: e.live, Federation: peers,
		Secrets: secrets.Parts{Ring: keys.ring, Store: keys.store, Replicas: replicas}, MeshCA: authority, Group: host.Store,
	}, nil
}
