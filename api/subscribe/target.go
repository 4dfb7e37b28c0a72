package subscribe

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/federation/failover"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/access"
	"supercluster/registry/flagspec"
	"supercluster/registry/secretspec"
	"supercluster/registry/valid"
)

// These limits bound the work that one request can cause.
const (
	// maxNames is the number of names in all targets of a request.
	maxNames = 50_000
	// maxSameName is the number of targets that may name the same record or service.
	maxSameName = 256
	// maxVariants is the number of combinations of port, tag and zone for one service.
	maxVariants = 32
	// maxOverlap is the number of prefix targets that may select the same record.
	maxOverlap = 16
)

// regionPlaceholder is replaced with the name of the region in the names of a target.
const regionPlaceholder = "{region}"

// target is a target that the caller may read.
type target struct {
	*pb.SubscribeTarget
	// origin is as in plan.Query.
	origin string
	index  uint32
	// kind is 0 for the targets that are derived from services.
	kind record.Kind
	// names is empty for a prefix.
	names []name
	// from is the revision up to which the client had the target, or was sent its whole state.
	from uint64
	// sourceConfirmed is the time that the last source age referred to, or zero if none applies.
	sourceConfirmed time.Time
}

// name is the name of a record in the store, and its spelling in the request.
type name struct{ stored, requested string }

func (t *target) isService() bool { return t.kind == 0 }

// admit sorts the requested targets into those that are served and those that are rejected.
func (s *subscription) admit(call *core.Call, requested []*pb.SubscribeTarget) error {
	var (
		denial   error
		overlaps = overlaps{names: map[record.Key]int{}, variants: map[string][]variant{}}
	)
	all := make([]*target, len(requested))
	for i, in := range requested {
		all[i] = &target{SubscribeTarget: in, index: uint32(i)}
	}
	slices.SortStableFunc(all, func(a, b *target) int { return cmp.Compare(len(a.GetPrefix()), len(b.GetPrefix())) })
	for _, t := range all {
		err := t.parseFor(call.Visitor, s.cfg.RegionName)
		if err == nil {
			if err = s.authorize(call.Caller, t); err != nil && !fault.Is(err, fault.Denied) {
				return err
			}
			denial = cmp.Or(err, denial)
		}
		if err == nil && (t.GetKind() == "service" || t.GetKind() == kindInstances) {
			t.origin, err = call.Visitor.Origin(s.cfg.Views.View(), s.namespace.Service(t.names[0].stored))
		}
		if err == nil {
			err = overlaps.add(t)
		}
		if err == nil {
			s.targets, s.secrets = append(s.targets, t), s.secrets || t.kind == record.KindSecret
			continue
		}
		body := status.NewBody(err, "")
		if body.Field != "" {
			body.Message = body.Field + ": " + body.Message
		}
		s.rejected = append(s.rejected, &pb.TargetUpdate{
			Target: t.index, Error: &pb.TargetError{Kind: body.Kind, Message: body.Message, Hint: body.Hint},
		})
	}
	slices.SortFunc(s.targets, func(a, b *target) int { return cmp.Compare(a.index, b.index) })
	if denial == nil {
		return nil
	}
	if err := s.cfg.Core.Refusals.Take(core.ClassOpen, call.Principal.Name); err != nil {
		return err
	}
	call.AuditDenial(denial)
	return nil
}

// parseFor is parse for a client that may have failed over. Its names keep the client's own region.
func (t *target) parseFor(v *core.Visitor, region string) error {
	switch {
	case v == nil:
		return t.parse(region)
	case t.GetKind() == "secret" && !v.Secrets:
		return failover.Refuse(v.Region, "a secret cannot fail over to another region")
	case v.Region == "" && t.GetExpandRegion() && strings.Contains(strings.Join(t.GetNames(), " "), regionPlaceholder):
		return failover.Refuse("", "a name contains %s", regionPlaceholder)
	}
	return t.parse(v.Region)
}

// parse validates the fields of a target, and sets its kind and names.
func (t *target) parse(region string) error {
	checkName := valid.Label
	switch t.GetKind() {
	case "config":
		t.kind, checkName = record.KindConfig, valid.ConfigName
	case "flag":
		t.kind, checkName = record.KindFlag, flagspec.Name
	case "secret":
		t.kind, checkName = record.KindSecret, secretspec.Name
	case kindServices:
		if len(t.GetNames()) > 0 || t.GetPrefix() != "" || t.variant() != (variant{}) {
			return fault.Field("kind", "services has no names, prefix, port, tag or zone")
		}
		t.names = []name{{}} // see planned.key
	case "service", kindInstances:
		if len(t.GetNames()) != 1 {
			return fault.Field("names", "must contain exactly one name for a service")
		}
	default:
		return fault.Field("kind", "%s cannot be subscribed to", valid.Quote(t.GetKind())).WithHint("use config, flag, secret, service, instances or services")
	}
	if err := t.checkOptions(); err != nil {
		return err
	}
	for _, requested := range t.GetNames() {
		n := name{stored: requested, requested: requested}
		if t.GetExpandRegion() {
			n.stored = strings.ReplaceAll(requested, regionPlaceholder, region)
		}
		if err := checkName("names", n.stored); err != nil {
			return err
		}
		if !slices.Contains(t.names, n) {
			t.names = append(t.names, n)
		}
	}
	return nil
}

// checkOptions rejects the fields that would have no effect.
func (t *target) checkOptions() error {
	switch {
	case t.GetPrefix() != "" && len(t.GetNames()) > 0:
		return fault.Field("prefix", "cannot be combined with names")
	case t.kind != record.KindConfig && (t.GetRaw() || t.GetExpandRegion()):
		return fault.Field("kind", "must be config if raw or expand_region is set")
	case t.GetExpandRegion() && len(t.GetNames()) == 0:
		return fault.Field("expand_region", "requires names")
	case !t.isService() && (t.GetPort() != "" || t.GetTag() != "" || t.GetZone() != ""):
		return fault.Field("kind", "must be service if port, tag or zone is set")
	}
	return nil
}

// authorize decides the permissions of a target. The stream ends when the caller loses one of them.
func (s *subscription) authorize(c *core.Caller, t *target) error {
	decide := func(verb access.Verb, kind access.Thing, name string, match access.Match) error {
		r := core.On(verb, kind, s.namespace.Tenant, s.namespace.Namespace, name)
		r.Match = match
		return c.Decide(r)
	}
	both := func(read access.Verb, name string, match access.Match) error {
		if t.kind == record.KindSecret { // an entry only tells the caller when to reveal the secret again
			return decide(access.VerbReveal, t.kind, name, match)
		}
		if err := decide(access.VerbWatch, t.kind, name, match); err != nil {
			return err
		}
		return decide(read, t.kind, name, match)
	}
	switch {
	case t.GetKind() == kindServices:
		return c.Decide(core.On(access.VerbList, access.KindService, s.namespace.Tenant, s.namespace.Namespace, ""))
	case t.GetKind() == kindInstances: // a lookup does not reveal tags and metadata
		if err := c.Decide(core.InstancesOf(s.namespace.Tenant, s.namespace.Namespace, t.names[0].stored)); err != nil {
			return err
		}
		fallthrough
	case t.isService():
		return decide(access.VerbDiscover, access.KindService, t.names[0].stored, access.MatchName)
	case len(t.names) == 0:
		return both(access.VerbList, t.GetPrefix(), access.MatchPrefix)
	}
	for _, n := range t.names {
		if err := both(access.VerbGet, n.stored, access.MatchName); err != nil {
			return err
		}
	}
	return nil
}

// overlaps counts how many targets of a request select the same record.
type overlaps struct {
	names    map[record.Key]int
	prefixes index[*target]
	variants map[string][]variant
}

// add counts a target, or rejects it if that would exceed a limit. Shorter prefixes must come first.
func (o *overlaps) add(t *target) error {
	if len(t.names) == 0 {
		key := record.Key{Kind: t.kind, Name: t.GetPrefix()}
		if len(o.prefixes.appendMatches(nil, key)) >= maxOverlap {
			return fault.Field("prefix", "%s is covered by more than %d targets", valid.Quote(key.Name), maxOverlap)
		}
		o.prefixes.add(selector{key, true}, t)
		return nil
	}
	for _, n := range t.names {
		if o.names[record.Key{Kind: t.kind, Name: n.stored}] >= maxSameName {
			return fault.Field("names", "%s is in more than %d targets", valid.Quote(n.stored), maxSameName)
		}
	}
	if service := t.names[0].stored; t.isService() && !slices.Contains(o.variants[service], t.variant()) {
		if len(o.variants[service]) >= maxVariants {
			return fault.Field("names", "%s is requested with more than %d combinations of port, tag and zone", valid.Quote(service), maxVariants)
		}
		o.variants[service] = append(o.variants[service], t.variant())
	}
	for _, n := range t.names {
		o.names[record.Key{Kind: t.kind, Name: n.stored}]++
	}
	return nil
}
