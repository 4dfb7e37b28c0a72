package core

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation"
	"supercluster/federation/progress"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

// A session token is base64url of: version u8 | region id | shard u8 | incarnation uvarint | revision uvarint. It grants
// nothing: it only says what a read must wait for.
const (
	sessionVersion = 1
	maxTokens      = 16
)

type session struct {
	region                [16]byte // zero: the region that made it has no identity
	shard                 uint32
	incarnation, revision uint64
}

func (t session) String() string {
	raw := make([]byte, 0, 40)
	raw = append(append(raw, sessionVersion), t.region[:]...)
	raw = append(raw, byte(t.shard))
	raw = binary.AppendUvarint(binary.AppendUvarint(raw, t.incarnation), t.revision)
	return string(base64.RawURLEncoding.AppendEncode(make([]byte, 0, 56), raw))
}

// sessionsOf reads the tokens of a request.
func sessionsOf(text string) ([]session, error) {
	parts := strings.Split(text, ",")
	if text == "" || len(parts) > maxTokens {
		return nil, badSession("must contain between 1 and %d tokens", maxTokens)
	}
	all := make([]session, len(parts))
	for i, part := range parts {
		raw, err := base64.RawURLEncoding.DecodeString(strings.TrimSpace(part))
		if err != nil || len(raw) < 20 || raw[0] != sessionVersion || raw[17] > byte(record.ShardData) {
			return nil, badSession("%q is not a valid session token", part)
		}
		t := &all[i]
		copy(t.region[:], raw[1:])
		t.shard = uint32(raw[17])
		incarnation, n := binary.Uvarint(raw[18:])
		if n <= 0 {
			return nil, badSession("%q is not a valid session token", part)
		}
		revision, k := binary.Uvarint(raw[18+n:])
		if k <= 0 || 18+n+k != len(raw) {
			return nil, badSession("%q is not a valid session token", part)
		}
		t.incarnation, t.revision = incarnation, revision
	}
	return all, nil
}

func badSession(format string, args ...any) error {
	return fault.Field("read.session", format, args...).WithHint("pass `session_token` from the header of a write response unchanged")
}

// Stamp says in the header of a write's answer which region applied it, and gives the token of its revision. kind is what was written. The
// answer of a write that was forwarded has both already.
func (w *Writes) Stamp(h *pb.WriteHeader, kind access.Thing) {
	if h.GetRevision() == 0 || h.GetSessionToken() != "" {
		return
	}
	t := session{shard: record.ShardData, revision: h.GetRevision()}
	if k, ok := kind.(record.Kind); ok {
		t.shard, _ = k.Shard()
	}
	if w.cfg.Homes != nil {
		t.region, t.incarnation = w.cfg.Homes.Self()
	}
	h.Region, h.Incarnation = w.cfg.RegionName, t.incarnation
	if tracker := w.reads.tracker; tracker != nil {
		t.incarnation = tracker.TokenIncarnation()
	}
	h.SessionToken = t.String()
}

// consistencyOf gives the level that a request names, or that what it says besides means.
func consistencyOf(o *pb.ReadOptions) pb.Consistency {
	switch c := o.GetConsistency(); {
	case c != pb.Consistency_CONSISTENCY_UNSPECIFIED:
		return c
	case o.GetSession() != "":
		return pb.Consistency_CONSISTENCY_SESSION
	case o.GetMaxAge() != nil:
		return pb.Consistency_CONSISTENCY_BOUNDED
	default:
		return c
	}
}

// Level makes this node show what a read asks for, and gives the level at which the store is read then. classes are those
// of the channels that bring what is read from other regions.
func (r *Reads) Level(ctx context.Context, o *pb.ReadOptions, unspecified record.Level, classes ...record.Class) (record.Level, error) {
	c := consistencyOf(o)
	if c == pb.Consistency_CONSISTENCY_SESSION || o.GetSession() != "" && c != pb.Consistency_CONSISTENCY_HOME {
		if err := r.awaitSession(ctx, o, classes); err != nil {
			return record.LevelLocal, err
		}
	}
	if isBounded(o) {
		if o.GetMaxAge().AsDuration() <= 0 {
			return 0, fault.Field("read.max_age", "is required for a bounded read and must be greater than 0")
		}
		if r.cfg.Region.Freshness().AgeNanos > int64(o.GetMaxAge().AsDuration()) {
			return record.LevelLinearizable, nil // one question to the region makes it younger
		}
	}
	switch c {
	case pb.Consistency_CONSISTENCY_LOCAL, pb.Consistency_CONSISTENCY_SESSION, pb.Consistency_CONSISTENCY_BOUNDED:
		return record.LevelLocal, nil
	case pb.Consistency_CONSISTENCY_LINEARIZABLE, pb.Consistency_CONSISTENCY_HOME:
		return record.LevelLinearizable, nil
	default:
		return unspecified, nil
	}
}

// isBounded reports whether a read limits the age of what it shows. max_age counts at every level
// but home, which shows no copy.
func isBounded(o *pb.ReadOptions) bool {
	c := consistencyOf(o)
	return c == pb.Consistency_CONSISTENCY_BOUNDED || o.GetMaxAge().AsDuration() != 0 && c != pb.Consistency_CONSISTENCY_HOME
}

// awaitSession waits until this node shows what the tokens of a read stand for.
func (r *Reads) awaitSession(ctx context.Context, o *pb.ReadOptions, classes []record.Class) error {
	tokens, err := sessionsOf(o.GetSession())
	if err != nil {
		return err
	}
	ctx, cancel := WithDefaultDeadline(ctx, r.cfg.Limits.ReadTimeout)
	if cancel != nil {
		defer cancel()
	}
	var subject progress.Subject
	if p, ok := placedOf(CallFrom(ctx).Request); ok && p.write == nil {
		subject = p.subject(r.cfg.Views.View())
	} else if check, ok := CallFrom(ctx).Request.(*pb.CheckIntentionRequest); ok {
		p = placed{tenant: &check.Tenant, namespace: &check.Namespace, kind: record.KindIntention, prefix: true}
		subject = p.subject(r.cfg.Views.View())
	}
	if class := subject.Kind.Row().Class; subject.Kind != 0 && !slices.Contains(classes, class) {
		classes = append(slices.Clone(classes), class)
	}
	for _, t := range tokens {
		if err := r.awaitToken(ctx, t, subject, classes); err != nil {
			return err
		}
	}
	return r.cfg.Views.Wait(ctx, r.cfg.Region.Freshness().Positions)
}

func (r *Reads) awaitToken(ctx context.Context, t session, subject progress.Subject, classes []record.Class) error {
	var self [16]byte
	var incarnation uint64
	if r.cfg.Homes != nil {
		self, incarnation = r.cfg.Homes.Self()
	}
	w := progress.Write{Region: cmp.Or(t.region, self), Incarnation: t.incarnation, Revision: t.revision, System: t.shard == record.ShardSystem}
	if w.System {
		subject, classes = progress.Subject{}, []record.Class{record.ClassControl}
	}
	switch {
	case w.Region == self:
	case r.tracker != nil:
		return r.tracker.AwaitWrite(ctx, w, subject, classes)
	case r.cfg.Homes != nil:
		return r.cfg.Homes.Await(ctx, t.region, t.incarnation, t.revision, classes...)
	default:
		return badSession("the token was issued by another region, and this region is not federated")
	}
	reached := r.cfg.Region.Freshness().Positions
	if reached.Of(t.shard) < t.revision || t.incarnation > incarnation {
		var err error
		if reached, err = r.cfg.Region.Linearize(ctx); err != nil {
			return err
		}
	}
	restore, _ := record.RestoreOf(r.cfg.Region) // until it is known, the lost revisions have not been reached
	w.Unreached = reached.Of(t.shard) < t.revision || restore.Lost(t.shard, t.revision)
	if r.tracker != nil {
		if err := r.tracker.AwaitWrite(ctx, w, subject, classes); err != nil {
			return err
		}
	} else if w.Unreached || t.incarnation != 0 && t.incarnation < incarnation {
		return fault.New(fault.Compacted, "this region was restored after the token was issued: the write at revision %d may have been lost", t.revision).
			WithHint("read without the token, then continue with the token of your next write")
	}
	err := r.cfg.Views.Wait(ctx, reached)
	if err != nil && ctx.Err() != nil {
		return fault.Wrap(fault.Deadline, err, "this node has not applied revision %d yet", t.revision)
	}
	return err
}

// errTooOld marks the failure of a bounded read.
var errTooOld = errors.New("a copy is too old")

// Touched is the regions whose records an answer shows, or would if there were any.
type Touched struct {
	reading *Reading
	regions map[[16]byte]struct{}
}

// Record adds the home of a record.
func (t Touched) Record(origin *record.Origin) {
	if origin != nil && origin.Home != ([16]byte{}) {
		t.regions[origin.Home] = struct{}{}
	}
}

// Scope adds the region that an alias stands for.
func (t Touched) Scope(alias uint32) {
	if r, ok := t.reading.RegionAt(alias); ok && !r.IsLocal() {
		t.regions[r.ID] = struct{}{}
	}
}

// Service adds the regions of a service: that of its definition, and those of its instances.
func (t Touched) Service(sv *registry.ServiceView) {
	t.Record(sv.DefinitionOrigin)
	for _, in := range sv.Instances[len(sv.Local()):] {
		t.Scope(in.Key.Scope)
	}
}

// Known adds the regions of a service, and those that send a summary of it.
func (t Touched) Known(sv *registry.ServiceView) {
	t.Service(sv)
	for _, s := range t.reading.Summaries(sv.Key) {
		t.Scope(s.Alias)
	}
}

// Name adds the home that a name has.
func (t Touched) Name(tenant, namespace, name string) {
	homes := t.reading.reads.cfg.Homes
	if tid, nid, ok := t.reading.NamespaceIDs(tenant, namespace); ok && homes != nil {
		t.home(homes.Home(tid, nid, name))
	}
}

// Prefix adds the homes that names with a prefix have.
func (t Touched) Prefix(tenant, namespace, prefix string) {
	homes := t.reading.reads.cfg.Homes
	if tid, nid, ok := t.reading.NamespaceIDs(tenant, namespace); ok && homes != nil {
		for _, h := range homes.Homes(tid, nid, prefix) {
			t.home(h)
		}
	}
}

func (t Touched) home(h federation.Home) {
	if !h.Here {
		t.regions[h.Region] = struct{}{}
	}
}

// Bounded fails a bounded read whose answer shows a copy that is older than it may be. show tells whose records it shows.
func (r *Reading) Bounded(o *pb.ReadOptions, show func(t Touched)) error {
	if !isBounded(o) {
		return nil
	}
	all, limit := Touched{reading: r, regions: map[[16]byte]struct{}{}}, o.GetMaxAge().AsDuration()
	show(all)
	for id := range all.regions {
		age, known := r.age(id)
		name := r.HomeOf(&record.Origin{Home: id})
		switch {
		case !known:
			return fault.Wrap(fault.Unavailable, errTooOld, "the age of the copy of region %q is unknown", name).
				WithReason(fault.CopyTooOld, fault.Details{"region": name}).
				WithHint("use consistency level local to read the copy anyway, or home to read from that region")
		case age > limit:
			return fault.Wrap(fault.Unavailable, errTooOld, "the copy of region %q is %s old, which exceeds the maximum age of %s", name,
				age.Round(time.Millisecond), limit).
				WithReason(fault.CopyTooOld, fault.Details{"region": name, "age": strconv.FormatFloat(age.Seconds(), 'f', 3, 64)}).
				WithHint("use consistency level local to read the copy anyway, or home to read from that region")
		}
	}
	return nil
}
