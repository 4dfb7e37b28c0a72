package importing

import (
	"strings"

	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/migrate/etcd"
)

func showEtcdStatus(line *cli.Progress, s etcd.Status) {
	switch {
	case s.Phase == etcd.Following && s.Behind == 0:
		line.Show("following: in sync at revision %d; to finish, stop the clients of etcd and press Ctrl-C", s.Revision)
	case s.Phase == etcd.Following:
		line.Show("following: %s behind revision %d", cli.CountText(uint64(s.Behind), "revision"), s.Revision)
	case s.Done == 0:
		line.Show("%s", s.Phase)
	case s.Done > s.Total:
		line.Show("%s: %s so far", s.Phase, cli.CountText(uint64(s.Done), "key"))
	default:
		line.Show("%s: %d of %s", s.Phase, s.Done, cli.CountText(uint64(s.Total), "key"))
	}
}

func etcdTable(r *etcd.Report) *cli.Table {
	t := &cli.Table{}
	if len(r.Mismatches) > 0 {
		t.Header = []string{"KEY", "DIFFERENCE"}
		for _, m := range r.Mismatches {
			t.Add(m.Name, m.Reason)
		}
		t.Note("")
	}
	t.Note("%s at revision %d: %s (%s), %s", r.Source, r.SourceRevision,
		cli.CountText(uint64(r.Keys), "key"), fault.Size(int(r.Bytes)), cli.CountText(uint64(r.Leases), "lease"))
	switch {
	case r.VerifyOnly:
		t.Note("%d equal, %d different, %d missing here, %d only here", r.Unchanged, r.Changed, r.Missing, r.Extra)
	case r.DryRun:
		t.Note("%d to create, %d to replace, %d to delete, %d unchanged", r.Missing, r.Changed, r.Extra, r.Unchanged)
	case r.Digest == "" && r.Follow == nil:
		t.Note("the import is incomplete")
		return t
	default:
		t.Note("%d created, %d replaced, %d deleted, %d unchanged", r.Missing, r.Changed, r.Extra, r.Unchanged)
	}
	if f := r.Follow; f != nil {
		t.Note("followed %s; split transactions: %d, reconnects: %d, resyncs: %d",
			cli.CountText(uint64(f.Changes), "change"), f.SplitTransactions, f.Reconnects, f.Resyncs)
	}
	if !r.VerifyOnly {
		t.Note("not copied: %s", notCopiedText(r.NotCopied))
	}
	switch {
	case r.DryRun:
		t.Note("dry run: nothing was written; the revision of the region would be at least %d", r.Revision)
	case r.Verified:
		t.Note("verified: both sides have the digest %s", r.Digest)
		t.Note("the revision of the region is %d", r.Revision)
	case r.Digest == "":
		t.Note("not verified")
	case r.Keys == 0:
		t.Note("failed: etcd has no keys to compare")
	default:
		t.Note("not verified: the digest is %s in etcd, and %s here", r.SourceDigest, r.Digest)
	}
	return t
}

func notCopiedText(list []etcd.NotCopied) string {
	const maxNames = 10
	parts := make([]string, len(list))
	for i, n := range list {
		names := n.Names
		if len(names) > maxNames {
			names = append(names[:maxNames:maxNames], "...")
		}
		if parts[i] = n.What; len(names) > 0 {
			parts[i] += " (" + strings.Join(names, ", ") + ")"
		}
	}
	return strings.Join(parts, ", ")
}
