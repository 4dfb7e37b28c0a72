package adoption

import (
	"context"
	"fmt"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

// Inventory describes a retiring region to one caller.
type Inventory interface {
	// Dependents returns the services and routes that stop working without the region.
	Dependents() []*pb.RecordCount
	// APIState returns the state of the Vault, Consul and etcd APIs, with only the names that the caller is told.
	APIState(context.Context) ([]*pb.RecordCount, error)
	// MayName reports whether the caller is told the names of some records.
	MayName(*pb.RecordCount) bool
}

const (
	// kindTransitKey is the kind of transit keys in Inventory.APIState.
	kindTransitKey = "transit-key"
	transitLoss    = "no other region can decrypt the ciphertexts of the transit keys, " +
		"so use --move-data, or encrypt that data again elsewhere"
)

// expendable are the kinds whose records have no use without their region. Instances matter through their services.
var expendable = []record.Kind{record.KindInstance, record.KindSession, record.KindEvent, record.KindRollout, record.KindOverride}

// withDependents returns the state of the compatible APIs and what depends on this region, followed by its records,
// from which it removes hidden names.
func withDependents(ctx context.Context, o RegionOrder, records []*pb.RecordCount) ([]*pb.RecordCount, error) {
	for _, n := range records {
		if n.GetKind() != KindSilentServer && (o.Inventory == nil || !o.Inventory.MayName(n)) {
			n.Names = nil
		}
	}
	if o.Inventory == nil {
		return records, nil
	}
	state, err := o.Inventory.APIState(ctx)
	return slices.Concat(state, o.Inventory.Dependents(), records), err
}

// checkRemaining fails if anything would be lost, or could not be checked, without Force. A dry run reports it instead.
func (a *Adopter) checkRemaining(o RegionOrder, progress *pb.MoveProgress) error {
	var lost, keys, unchecked []string
	hint := ""
	for _, n := range progress.GetRemaining() {
		if n.GetKind() == KindSilentServer {
			unchecked = append(unchecked, n.GetReason()+": "+strings.Join(n.GetNames(), ", "))
		} else if !slices.Contains(expendable, record.KindNamed(n.GetKind())) {
			lost = append(lost, lossText(n))
		}
		if n.GetKind() == record.KindKV.Name() || n.GetKind() == record.KindSecret.Name() {
			keys = append(keys, countText(n))
		}
	}
	if slices.ContainsFunc(progress.GetRemaining(), func(n *pb.RecordCount) bool { return n.GetKind() == kindTransitKey }) {
		progress.Warnings = append(progress.Warnings, transitLoss)
		hint = transitLoss + "; "
	}
	if len(keys) > 0 && hint == "" && !o.MoveData {
		hint = "--move-data moves keys and secrets; otherwise "
	}
	progress.RequiresForce = len(lost)+len(unchecked) > 0 && !o.Force
	if !progress.GetRequiresForce() || o.DryRun {
		return nil
	}
	if len(lost) == 0 {
		return fault.New(fault.Conflict, "%s", strings.Join(unchecked, "; ")).WithHint("start or remove those servers, or use --force")
	}
	if len(keys) == len(lost) {
		return fault.New(fault.Conflict, "keys or secrets exist only in region %s (%s)", a.self(), strings.Join(keys[:min(len(keys), 5)], ", ")).
			WithHint("%sadd the new home to the regions of the secrets, or back up what you need and use --force; "+
				"--dry-run lists all of them (%s)", hint, firstFew(lost, len(lost), "; "))
	}
	return fault.New(fault.Conflict, "services or records exist only in region %s (%s)", a.self(), firstFew(lost, len(lost), "; ")).
		WithHint("%srun the services elsewhere, and add the new home to the regions of secrets and certificates, "+
			"or back up what you need and use --force; --dry-run lists all of them", hint)
}

func countText(n *pb.RecordCount) string {
	return fmt.Sprintf("%s: %d in %s/%s", n.GetKind(), n.GetCount(), n.GetTenant(), n.GetNamespace())
}

func lossText(n *pb.RecordCount) string {
	text := countText(n)
	if len(n.GetNames()) > 0 {
		text += ": " + firstFew(n.GetNames(), int(n.GetCount()), ", ")
	}
	return text
}

// firstFew joins the first items of a list, and counts the rest of the total.
func firstFew(items []string, total int, separator string) string {
	const shown = 5
	items = items[:min(len(items), shown)]
	if rest := total - len(items); rest > 0 {
		return fmt.Sprintf("%s%sand %d more", strings.Join(items, separator), separator, rest)
	}
	return strings.Join(items, separator)
}
