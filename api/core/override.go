package core

import (
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/overrides"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// The revision that a read reports for an override is in a range that no region reaches, and that JavaScript still
// represents exactly. So its ETag differs from that of every stored version, and a client that knows
// nothing about overrides cannot use it for a conditional write.
const (
	overrideRevisions     = record.MaxRevision / 2
	firstOverrideRevision = record.MaxRevision + overrideRevisions
)

func isOverrideRevision(revision uint64) bool {
	return revision >= firstOverrideRevision && revision < firstOverrideRevision+overrideRevisions
}

// SeesOverrides reports whether overrides apply to a read. They do not if it asks for the value of the
// home, or comes from another region.
func SeesOverrides(c *Caller, o *pb.ReadOptions) bool {
	return !c.Forwarded() && consistencyOf(o) != pb.Consistency_CONSISTENCY_HOME
}

// WithOverrides returns Records that show overrides, if they are wanted and apply to the read.
func (e *Records) WithOverrides(wanted bool, c *Caller, o *pb.ReadOptions) *Records {
	if wanted && SeesOverrides(c, o) {
		return e.overridden
	}
	return e
}

func newRecords(reads *Reads) *Records {
	overlay := overrides.NewOverlay(reads.cfg.Region, reads.cfg.Views)
	return &Records{reads: reads, store: reads.cfg.Region, overridden: &Records{reads: reads, store: overlay}}
}

// SourceOf is Placed for a record that may be an override.
func (r *Reading) SourceOf(rec *record.Record) *pb.Source {
	out := r.Placed(&rec.Origin, overrides.StoredRevision(rec))
	if overrides.Is(rec) {
		out.Revision = firstOverrideRevision + rec.ModifyRevision%overrideRevisions
		out.OverrideExpires = timestamppb.New(registry.OverrideExpiry(rec))
	}
	return out
}

// MaskOverride gives an override in a response the same unusable revision in its meta as in its source,
// because clients take their conditions from either.
func MaskOverride(answer registry.Historic) {
	if meta, source := answer.GetMeta(), answer.GetSource(); meta != nil && source.GetOverrideExpires() != nil {
		meta.ModifyRevision = source.GetRevision()
	}
}

// HasOverrideUnder reports whether a record whose name starts with that of prefix has an override.
func HasOverrideUnder(v *registry.View, prefix registry.Ref) bool {
	tenant, namespace, _ := v.NamespaceIDs(prefix.Tenant, prefix.Namespace)
	return slices.ContainsFunc(registry.OverridesIn(v, tenant, namespace), func(o *registry.Override) bool {
		return o.Target.Kind == prefix.Kind && strings.HasPrefix(o.Target.Name, prefix.Name)
	})
}

// listsOverride reports whether a list includes an override. The view covers the other pages, but can be behind this one.
func (e *Records) listsOverride(v *registry.View, prefix registry.Ref, page []record.Record) bool {
	_, shown := e.store.(*overrides.Overlay)
	return shown && (HasOverrideUnder(v, prefix) || slices.ContainsFunc(page, func(r record.Record) bool { return overrides.Is(&r) }))
}

// TooOldWithOverrides turns an error of Reading.Bounded into one that does not forward the read to the
// home, whose response would lack the overrides.
func TooOldWithOverrides(err error) error {
	e, ok := fault.As(err)
	if !ok {
		return err
	}
	return fault.New(e.Kind, "%s, and the home does not have the overrides of this region", e.Message).
		WithHint("use consistency level local to read the copy with the overrides, or home to read without them")
}

// RejectOverrides rejects an ordinary write that is based on the read of an override.
func RejectOverrides(request proto.Message) error {
	expect := ExpectRevision(request)
	based := expect != nil && isOverrideRevision(*expect)
	switch r := request.(type) {
	case *pb.PutConfigRequest:
		based = based || hasOverrideRevision(r.GetConfig())
	case *pb.PutResourceRequest:
		based = based || isOverride(r.GetResource())
	case *pb.ApplyResourcesRequest:
		for _, d := range r.GetDocuments() {
			based = based || isOverride(d.GetResource())
		}
	case *pb.TxnRequest:
		for _, c := range r.GetCompare() {
			based = based || c.GetTarget() == pb.Compare_TARGET_MODIFY_REVISION && isOverrideRevision(c.GetNumber())
		}
	}
	if !based {
		return nil
	}
	// This is not a conflict, because a client would then retry until the override ends.
	return fault.New(fault.Invalid, "the write is based on an override, which applies only in one region").
		WithHint("read the stored value with ignore_overrides or at the consistency level home, or end the override with `supercluster override delete`")
}

func isOverride(r *pb.Resource) bool {
	return hasOverrideRevision(r.GetConfig()) || hasOverrideRevision(r.GetFlag())
}

func hasOverrideRevision(r registry.Historic) bool {
	return isOverrideRevision(r.GetSource().GetRevision()) || isOverrideRevision(r.GetMeta().GetModifyRevision())
}

// WarnOfOverrides adds a warning to the response of a put whose result an override hides in this region.
func WarnOfOverrides(v *registry.View, c *Call, response any) {
	if !registry.HasOverrides(v) || c.Forwarded() {
		return
	}
	switch resp := response.(type) {
	case *pb.PutConfigResponse:
		resp.Warnings = append(resp.Warnings, hiddenBy(v, &pb.Resource{Value: &pb.Resource_Config{Config: resp.GetConfig()}})...)
	case *pb.PutResourceResponse:
		resp.Warnings = append(resp.Warnings, hiddenBy(v, resp.GetResource())...)
	case *pb.RollbackResourceResponse:
		resp.Warnings = append(resp.Warnings, hiddenBy(v, resp.GetResource())...)
	case *pb.CheckResourcesResponse:
		req, _ := c.Request.(*pb.CheckResourcesRequest)
		for i, result := range resp.GetResults() {
			if result.GetError() == nil && i < len(req.GetDocuments()) {
				result.Warnings = append(result.Warnings, hiddenBy(v, req.GetDocuments()[i].GetResource())...)
			}
		}
	}
}

func hiddenBy(v *registry.View, r *pb.Resource) []string {
	if ref, err := registry.ResourceRef(r); err == nil {
		if o := OverrideNamed(v, ref); o != nil {
			return []string{"an override hides this value in region " + v.Region() + " until " + o.Expires.UTC().Format(time.RFC3339) +
				"; end it with `supercluster override delete`"}
		}
	}
	return nil
}

// OverrideNamed returns the override of a record, or nil.
func OverrideNamed(v *registry.View, ref registry.Ref) *registry.Override {
	if !registry.HasOverrides(v) || !overrides.Supported(ref.Kind) {
		return nil
	}
	key, err := registry.ResourceKey(v, ref)
	if err != nil {
		return nil
	}
	return registry.OverrideOf(v, key)
}
