package core

import (
	"context"
	"crypto/rand"
	"errors"
	"math"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

// Wish is what a caller wants to become of a call that another region would answer.
type Wish uint8

// The wishes.
const (
	WishForward Wish = iota
	// WishNever has this region answer the call or nobody.
	WishNever
	// WishAsk has a write refused as not-home instead of forwarded, with WishField as the field: the caller learns where it would
	// go before anything is done, and sends it again without the wish if that is right.
	WishAsk
)

// WishField is where the APIs take the wish from, and what names it in errors.
const WishField = "x-forward"

// stays reports whether the caller wants no other region to be asked.
func (c *Call) stays(ctx context.Context) bool { return c.Wish(ctx) == WishNever }

// Away says that a call is to be made in another region.
type Away struct {
	home   federation.Home
	placed placed
}

func (e *Away) Error() string { return "the home is region " + e.home.Name }

// Forwards has the home of a record answer the calls that are for it. A call goes one hop.
type Forwards struct {
	cfg     Config
	records *Records
	metrics forwardMetrics
}

// Elsewhere decides, after a request was checked and before anything is done here, whether another region must answer: it does
// for writes to records that it is the home of, and for reads at level home. Whoever may not do it here does not get there. The error is for
// Redirect, as is tried, of a call that is tried here first.
func (f *Forwards) Elsewhere(ctx context.Context, c Call) (tried *Away, err error) {
	if f.cfg.Homes == nil {
		return nil, nil
	}
	p, ok := placedOf(c.Request)
	if ok && p.write != nil {
		f.markSet(c, &p)
	}
	if ok && p.write == nil && !p.regional && c.Forwarded() && consistencyOf(p.read) != pb.Consistency_CONSISTENCY_HOME {
		return &Away{federation.Home{Here: true}, p}, nil // the origin takes this region for the home: see Confirm
	}
	if !ok || p.write == nil && consistencyOf(p.read) != pb.Consistency_CONSISTENCY_HOME {
		return nil, nil
	}
	// Homes, and the errors about them, would reveal that a tenant exists.
	if err := p.authorize(c.Caller, f.cfg.Views.View()); err != nil {
		return nil, err
	}
	if err := f.awaitRecovery(ctx, &p); err != nil {
		return nil, err
	}
	if p.prefix && f.records.reads.tracker != nil {
		if several, err := f.prepareList(ctx, c, p); several || err != nil {
			return nil, err
		}
	}
	home, err := f.homeOf(&p)
	if home.State.Has(record.PlacementHeld) {
		return nil, errMoving(&p)
	}
	if err == nil && home.Here && home.Epoch > 0 && p.write == nil {
		return &Away{home, p}, nil // for Confirm
	}
	if err != nil || home.Here {
		return nil, err
	}
	switch {
	case c.Forwarded():
		return nil, notHome(&p, home, placementsDiffer)
	case f.lockedElsewhere(&p, home):
		return nil, errFenced(home)
	case p.write != nil && !p.staged && (!home.Known || c.stays(ctx)):
		return nil, nil // the region refuses it, unless it is what stands in the way of the home's record
	case !home.Known:
		return nil, notHome(&p, home, "that region is not a peer of this region")
	case c.stays(ctx) && isGroup(f.cfg.Views.View(), home):
		return nil, notHome(&p, home, "allow forwarding, because a group has no clients of its own")
	case c.stays(ctx):
		return nil, notHome(&p, home, "send the request to that region, or allow forwarding")
	case showsInstances(c.Request) && isGroup(f.cfg.Views.View(), home):
		return nil, f.catchUpWithGroup(ctx, &c, &p, home)
	case p.write != nil && p.txn == nil && p.verb == access.VerbDelete:
		return &Away{home, p}, nil // what the caller sees here may be a record of this region that stands in the way of the home's
	}
	return nil, &Away{home, p}
}

const placementsDiffer = "the two regions have different placements: compare `supercluster placement ls` in both and make them match; " +
	"a request is forwarded only once"

// errFenced is not of the kind NotHome, because a client must not repeat the transaction in the home: a lock of
// the same name there is another lock.
func errFenced(home federation.Home) error {
	return fault.New(fault.Invalid, "the transaction checks a lock of this region, but the home of its entries is region %q", home.Name).
		WithHint("acquire the lock in region %q and send the transaction there", home.Name)
}

func notHome(p *placed, home federation.Home, hint string) error {
	if len(p.items) > 1 {
		return fault.New(fault.NotHome, "the home of %q and %d more is region %q", p.name, len(p.items)-1, home.Name).WithHint("%s", hint)
	}
	if p.txn != nil {
		return fault.New(fault.NotHome, "the home of the records in the transaction is region %q", home.Name).WithHint("%s", hint)
	}
	return fault.New(fault.NotHome, "the home of %q is region %q", p.name, home.Name).WithHint("%s", hint)
}

// homeOf finds the one region that a request is for.
func (f *Forwards) homeOf(p *placed) (federation.Home, error) {
	if p.items != nil {
		return f.homeOfItems(p.items)
	}
	here := federation.Home{Here: true, Known: true}
	v := f.cfg.Views.View()
	ns := registry.NamespaceOf(*p.tenant, *p.namespace)
	tenant, namespace, ok := v.NamespaceIDs(ns.Tenant, ns.Namespace)
	if !ok {
		return here, nil // the handler says what is wrong
	}
	if p.regional {
		if p.region == "" {
			return here, fault.Field("region", "is required at consistency level home, because each region is the home of its own instances")
		}
		r, ok := v.RegionNamed(p.region)
		if !ok || r.IsLocal() {
			return here, nil
		}
		return federation.Home{Region: r.ID, Name: r.Name, Known: true}, nil
	}
	if homes := f.homesOfList(p); len(homes) > 0 {
		if len(homes) > 1 {
			return here, fault.Field("prefix", "the records with prefix %q have %d homes, including %q and %q", p.name, len(homes), homes[0].Name, homes[1].Name).
				WithHint("use longer prefixes that each have a single home")
		}
		return homes[0], nil
	}
	var home federation.Home
	names := p.names()
	for i, name := range names {
		h := f.cfg.Homes.Home(tenant, namespace, name)
		if i > 0 && h.Region != home.Region {
			return here, fault.New(fault.Invalid, "all records in a transaction must have the same home: %q belongs to region %q, but %q belongs to region %q", names[0], home.Name, name, h.Name).
				WithHint("split it into separate transactions")
		}
		home = h
	}
	if len(names) == 0 {
		if home = f.cfg.Homes.Home(tenant, namespace, ""); p.fenced() && isGroup(v, home) { // its locks are there
			return home, nil
		}
		return here, nil
	}
	return home, nil
}

// Redirect answers a call that failed here by asking the region that can answer it, if that is another one.
func (f *Forwards) Redirect(ctx context.Context, c Call, tried *Away, err error) (any, error) {
	away := tried
	if errors.As(err, &away) || away != nil && !away.home.Here && f.clearedNothing(ctx, away, err) {
		return f.forward(ctx, &c, &away.placed, away.home)
	}
	p, ok := placedOf(c.Request)
	switch {
	case !ok || p.items != nil: // the homes of items were read from the store already
		return nil, err
	case p.write != nil && fault.Is(err, fault.NotHome) && !c.Forwarded():
		// What this node knew of homes was older than what the region does.
		v, ns := f.cfg.Views.View(), registry.NamespaceOf(*p.tenant, *p.namespace)
		tenant, namespace, _ := v.NamespaceIDs(ns.Tenant, ns.Namespace)
		var home federation.Home
		for _, name := range p.names() {
			h, herr := f.cfg.Homes.FreshHome(tenant, namespace, name)
			if herr != nil {
				return nil, err
			}
			if home = h; !h.Here {
				break
			}
		}
		if home.Here {
			return nil, err
		}
		if !home.Known {
			return nil, notHome(&p, home, "that region is no longer a peer; `supercluster federation status` shows how to adopt its records")
		}
		if f.lockedElsewhere(&p, home) {
			return nil, errFenced(home)
		}
		if c.stays(ctx) || p.txn != nil {
			return nil, notHome(&p, home, "send the write to that region, or allow forwarding")
		}
		return f.forward(ctx, &c, &p, home)
	case p.read.GetForward() && errors.Is(err, errTooOld) && !c.Forwarded() && !c.stays(ctx):
		home, herr := f.homeOf(&p)
		if herr != nil || home.Here || !home.Known {
			return nil, err
		}
		return f.forward(ctx, &c, &p, home)
	}
	return nil, err
}

// forward makes a call in its home. It goes one hop: the home answers, or says that it is not the home.
func (f *Forwards) forward(ctx context.Context, c *Call, p *placed, home federation.Home) (any, error) {
	if err := f.checkWrites(c.Request, p, home); err != nil {
		return nil, err
	}
	if p.write != nil && c.Wish(ctx) == WishAsk && !isGroup(f.cfg.Views.View(), home) {
		e, _ := fault.As(notHome(p, home, "repeat the request without "+WishField+" to forward it to that region"))
		e.Field = WishField
		return nil, e
	}
	switch r := c.Request.(type) {
	case *pb.RollbackConfigRequest:
		return f.rollback(ctx, c, p, home, r)
	case *pb.RollbackResourceRequest:
		return f.rollbackResource(ctx, c, p, home, r)
	case *pb.GetConfigRequest:
		if r.GetAsJson() {
			return f.forwardAsJSON(ctx, c, p, home, r)
		}
	}
	return f.hand(ctx, c, p, home, c.Method, c.Request.(proto.Message))
}

// hand makes a call of the caller's in its home.
func (f *Forwards) hand(ctx context.Context, c *Call, p *placed, home federation.Home, method string, msg proto.Message) (any, error) {
	if err := c.DecideAll(p.alsoRequired(msg)); err != nil {
		return nil, err
	}
	v, ns := f.cfg.Views.View(), registry.NamespaceOf(*p.tenant, *p.namespace)
	tenant, _, _ := v.NamespaceIDs(ns.Tenant, ns.Namespace)
	request := proto.Clone(msg)
	if there, _ := placedOf(request); there.write != nil {
		f.exactlyOnce(there.write, home)
	} else if p.items == nil { // a check of documents is always linearizable
		if err := linearizable(request); err != nil {
			return nil, err
		}
	}
	body, err := proto.Marshal(request)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, err, "cannot encode the request")
	}
	call := p.claim(&c.Principal, msg)
	call.RequestID, call.Method, call.Request, call.Tenant = c.ID(), method, body, tenant
	call.TraceParent = f.traceParent(ctx)
	began := time.Now()
	answer, err := f.cfg.Homes.Forward(ctx, home.Region, call)
	if p.write == nil && fault.Is(err, fault.OutcomeUnknown) {
		err = fault.Wrap(fault.Unavailable, err, "region %q did not respond", home.Name).
			WithHint("use consistency level local to read this region's copy and its age")
	}
	err = explainUnknownMethod(err, home)
	f.metrics.count(ctx, home.Name, p.write != nil, err, time.Since(began))
	if err != nil {
		return nil, err
	}
	resp, err := answerOf(method, answer)
	if err != nil {
		return nil, err
	}
	if h, ok := resp.(interface{ GetHeader() *pb.WriteHeader }); ok && h.GetHeader() != nil {
		h.GetHeader().Forwarded = true
	}
	called(resp, ns.Tenant)
	return resp, nil
}

// exactlyOnce gives a write what makes it safe to send again: its request id, one of its own if the client brought none,
// and the revision of the home that had been seen when it was first sent.
func (f *Forwards) exactlyOnce(options **pb.WriteOptions, home federation.Home) {
	if *options == nil {
		*options = &pb.WriteOptions{}
	}
	o := *options
	if o.RequestId == "" {
		o.RequestId, o.SeenRevision = rand.Text(), math.MaxUint64 // no earlier try exists
	}
	o.SeenRevision = seenInHome(f.cfg.Homes, home.Region, seenBy(o))
}

// linearizable has a forwarded read answered by its home as of now.
func linearizable(request proto.Message) error {
	m := request.ProtoReflect()
	field := m.Descriptor().Fields().ByName("read")
	if field == nil {
		return fault.New(fault.Internal, "cannot forward a read that has no read options")
	}
	m.Set(field, protoreflect.ValueOfMessage((&pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_LINEARIZABLE}).ProtoReflect()))
	return nil
}

// answerOf decodes the answer of a method.
func answerOf(method string, body []byte) (proto.Message, error) {
	name := protoreflect.FullName(strings.ReplaceAll(strings.TrimPrefix(method, "/"), "/", "."))
	d, err := protoregistry.GlobalFiles.FindDescriptorByName(name)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, err, "there is no method %s", method)
	}
	kind, err := protoregistry.GlobalTypes.FindMessageByName(d.(protoreflect.MethodDescriptor).Output().FullName())
	if err != nil {
		return nil, fault.Wrap(fault.Internal, err, "the response type of %s is unknown", method)
	}
	resp := kind.New().Interface()
	if err := proto.Unmarshal(body, resp); err != nil {
		return nil, fault.Wrap(fault.Internal, err, "cannot decode the response from the home region")
	}
	return resp, nil
}

// TenantHere gives a request the name that the tenant has here. Only what belongs to one region is forwarded.
func (f *Forwards) TenantHere(m proto.Message, c *federation.ForwardedCall) error {
	p, ok := placedOf(m)
	if check, is := m.(*pb.CheckResourcesRequest); is {
		p, ok = placedDocuments(check.GetDocuments(), nil)
	}
	if !ok {
		return fault.New(fault.Unsupported, "%s cannot be forwarded", c.Method)
	}
	for t := range f.cfg.Views.View().Tenants() {
		if t.GetId() == c.Tenant {
			*p.tenant = t.GetName()
			return setItemsTenant(p.items, t.GetName())
		}
	}
	return fault.New(fault.NotFound, "the tenant requested by region %q no longer exists", c.OriginName)
}
