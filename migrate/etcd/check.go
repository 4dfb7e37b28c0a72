package etcd

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

// markerTTL is how long an interrupted import can be continued without Options.Mirror.
const markerTTL = time.Hour

// prepare checks the permission and both connections, and starts the report.
func (im *importer) prepare(ctx context.Context) (err error) {
	if !im.VerifyOnly {
		// Every region has passed revision 1, so this only asks for the permission.
		if _, err = im.d.advance(ctx, 1); fault.Is(err, fault.Denied) {
			return fault.New(fault.Denied, "only an administrator of the whole region may import from etcd: %s", message(err)).
				WithHint("an import raises the revision, which all tenants share; use a region-wide credential with the role admin")
		} else if err != nil {
			return err
		}
	}
	occupied, revision, err := im.d.first(ctx, im.Prefix)
	if err != nil {
		return err
	}
	about, err := im.source.describe(ctx, im.Prefix)
	if err != nil {
		return err
	}
	im.report = &Report{
		Source: about.name, Prefix: im.Prefix, DryRun: im.DryRun, VerifyOnly: im.VerifyOnly, Revision: revision,
		Mismatches: []Mismatch{}, NotCopied: notCopied(about), Warnings: append([]string{}, about.warnings...),
	}
	if im.sameRegion = im.sourceIsHere(ctx); im.sameRegion {
		im.report.warn("the source is a namespace of SuperCluster, not etcd")
	}
	if im.VerifyOnly {
		return nil
	}
	sum := sha256.Sum256([]byte(about.identity + "\x00" + im.Prefix))
	im.marker = int64(binary.BigEndian.Uint64(sum[:])>>1 | 1)
	marker, err := im.d.lease(ctx, im.marker)
	if err != nil {
		return err
	}
	if im.report.Resumed, im.replace = marker != nil, im.Mirror || marker != nil; occupied && !im.replace {
		return fault.New(fault.Exists, "namespace %q of tenant %q already has keys", cmp.Or(im.d.Namespace, "default"), cmp.Or(im.d.Tenant, "default")).
			WithHint("select another with --namespace, or specify --mirror to replace and delete keys until they equal those of etcd")
	}
	return nil
}

// check reads both sides once, to find what would stop the import halfway.
func (im *importer) check(ctx context.Context) error {
	p, err := im.latest(ctx, Checking)
	if err != nil {
		return err
	}
	r := im.report
	r.SourceRevision, r.Contents, r.Differences = p.revision, p.Contents, p.Differences
	if p.Keys == 0 && p.Extra > 0 && !im.DryRun {
		return fault.New(fault.Invalid, "etcd has no keys to copy, so the import would only delete the %d keys here", p.Extra).
			WithHint("check the source and --prefix; to delete keys, use `supercluster kv delete`")
	}
	if p.Keys == 0 && !im.Follow {
		return im.errEmpty("copy")
	}
	if p.Keys == 0 {
		im.Notice("%s yet; waiting for changes", im.noKeys())
	}
	if uint64(p.revision) > record.MaxRevision-uint64(im.Margin) {
		return fault.New(fault.Invalid, "the revision of etcd, %d, is too high: a region can be raised to at most %d", p.revision, uint64(record.MaxRevision))
	}
	if im.DryRun {
		r.SourceDigest, r.Digest = p.sourceSum.String(), p.hereSum.String()
		r.Revision = max(r.Revision, uint64(p.revision+im.Margin))
	}
	if !r.Resumed {
		p.addedEntries++ // the marker
	}
	return im.checkQuota(ctx, p)
}

func (im *importer) noKeys() string {
	if im.Prefix == "" {
		return "etcd has no keys"
	}
	return "etcd has no keys with the prefix " + quote([]byte(im.Prefix))
}

// errEmpty is the error for a source without keys, which is usually a mistake.
func (im *importer) errEmpty(action string) error {
	return fault.New(fault.NotFound, "%s, so there is nothing to %s", im.noKeys(), action).
		WithHint("check the source and --prefix; keys of etcd's v2 API are not read")
}

func (im *importer) checkQuota(ctx context.Context, p *pass) error {
	tenant, r := cmp.Or(im.d.Tenant, "default"), &pb.GetTenantQuotaResponse{}
	req := &pb.GetTenantQuotaRequest{Tenant: tenant, Namespace: cmp.Or(im.d.Namespace, "default")}
	if err := im.d.call(ctx, pb.QuotaService_GetTenantQuota_FullMethodName, req, r); err != nil {
		return err
	}
	check := func(what string, usage *pb.QuotaUsage, added int64) error {
		if added <= 0 || usage.GetLimit() == 0 || usage.GetUsed()+uint64(added) <= usage.GetLimit() {
			return nil
		}
		return fault.New(fault.Exhausted, "the import adds %d %s, but tenant %q uses %d of its quota of %d", added, what, tenant, usage.GetUsed(), usage.GetLimit()).
			WithHint("raise the limit with `supercluster tenant quota`")
	}
	return cmp.Or(check("entries", r.GetQuota().GetEntries(), p.addedEntries), check("bytes", r.GetQuota().GetBytes(), p.addedBytes))
}

// mark grants a lease without keys, by which a repeated command recognizes the keys as its own.
func (im *importer) mark(ctx context.Context) error {
	if _, err := im.keeper.hold(ctx, map[int64]time.Duration{im.marker: markerTTL}); err != nil {
		return err
	}
	ttl, err := im.source.ttl(ctx, im.marker)
	if ttl == 0 {
		return err
	}
	return cmp.Or(im.keeper.revoke(ctx, im.marker), errOwnNamespace())
}
