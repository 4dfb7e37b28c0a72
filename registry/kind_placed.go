package registry

import (
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client/flags"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/access"
	"supercluster/registry/valid"
	"supercluster/upgrade/normalize"
)

// placedMessage is a message of a namespace whose record is the message itself.
type placedMessage interface {
	proto.Message
	placed
	GetName() string
}

// RecordView is such a record as the view shows it.
type RecordView[M placedMessage] struct {
	Message M // with tenant, namespace and name; never changed
	// Origin is where it came from, nil when it was written here.
	Origin *record.Origin
	Meta
	flags uint64 // of the record's attributes
}

func (r *RecordView[M]) in(key NamespaceKey) policyView {
	c := *r
	c.Message = proto.CloneOf(r.Message)
	setPlace(c.Message, key, r.Message.GetName())
	return &c
}

func (r *RecordView[M]) message() placedMessage { return r.Message }

// setPlace writes into a message where its record is.
func setPlace(m proto.Message, in NamespaceKey, name string) {
	fields := m.ProtoReflect().Descriptor().Fields()
	for _, f := range []struct {
		name  protoreflect.Name
		value string
	}{{"tenant", in.Tenant}, {"namespace", in.Namespace}, {"name", name}} {
		m.ProtoReflect().Set(fields.ByName(f.name), protoreflect.ValueOfString(f.value))
	}
}

// placedKind makes the row of a kind of such records.
type placedKind[M placedMessage] struct {
	kind  record.Kind
	event pb.Kind
	words Words
	// judges: its records say what others of their namespace may hold, or are named by them. They are written first.
	judges bool
	// name checks a name; nil: it must be a DNS label.
	name func(field, name string) error
	// normal checks a message and fills in defaults. Its name is checked already.
	normal func(M) error
	// view gives what the view shows of a record; nil: the record itself.
	view func(r *RecordView[M], in NamespaceKey) policyView
	// fits checks a message against what is there; nil: it depends on nothing.
	fits func(v *View, in NamespaceKey, m M) error
	// salvage replaces a message of which only a part could be decoded; nil: the view leaves it out.
	salvage func(part M) M
}

func (k placedKind[M]) row() Kind {
	return Kind{
		k.words,
		[]access.Verb{access.VerbPut, access.VerbGet, access.VerbList, access.VerbDelete},
		Shown{
			scopes{k.kind.Row().Scope, k.kind.Row().Scope},
			func(s *step, r *record.Record) bool { return takePolicy(s, r, k.decode) }, (*step).removePolicy,
		},
		document[M]{"ResourceService/PutResource", M.GetName, func(m M) error {
			_, err := k.check(proto.Clone(m))
			return inPlace(k.kind.Name(), m, err)
		}, k.judges},
		Watch{k.event, k.kind, shownAs(k.show)},
		Resource{k.checkName, k.check, k.put, k.show, nil},
		nil,
	}
}

// show returns the message of a record, or nil if it cannot be decoded.
func (k placedKind[M]) show(_ *View, _ NamespaceKey, r *record.Record) proto.Message {
	m := k.empty()
	if !r.Deleted && proto.Unmarshal(r.Value, m) != nil {
		return nil
	}
	normalize.Message(m)
	return m
}

func (k placedKind[M]) checkName(field, name string) error {
	if k.name != nil {
		return k.name(field, name)
	}
	return valid.Label(field, name)
}

func (k placedKind[M]) empty() M {
	var none M
	return none.ProtoReflect().New().Interface().(M)
}

func (k placedKind[M]) decode(r *record.Record, in NamespaceKey) (policyView, bool) {
	m := k.empty()
	if !storable(r.Key.Name) {
		return nil, false
	}
	if proto.Unmarshal(r.Value, m) != nil {
		if k.salvage == nil {
			return nil, false
		}
		m = k.salvage(m)
	}
	normalize.Message(m)
	setPlace(m, in, r.Key.Name)
	v := &RecordView[M]{m, originOf(r), metaOf(r), r.Attributes.Flags}
	if k.view != nil {
		return k.view(v, in), true
	}
	return v, true
}

func (k placedKind[M]) check(m proto.Message) (proto.Message, error) {
	in := m.(M)
	normalize.Message(in) // a region on the previous release forwards the form that it stores
	for _, answered := range []protoreflect.Name{"meta", SourceField(in.ProtoReflect().Descriptor())} {
		in.ProtoReflect().Clear(in.ProtoReflect().Descriptor().Fields().ByName(answered))
	}
	if err := k.checkName(k.kind.Name()+".name", in.GetName()); err != nil {
		return nil, err
	}
	return in, k.normal(in)
}

func (k placedKind[M]) put(v *View, m proto.Message, c Condition, w Write) (record.Op, proto.Message, error) {
	if err := w.check(); err != nil {
		return record.Op{}, nil, err
	}
	in := proto.Clone(m).(M)
	at, ids, err := v.resolve(k.kind.Name(), in.GetTenant(), in.GetNamespace())
	if err != nil {
		return record.Op{}, nil, err
	}
	if _, err := k.check(in); err != nil {
		return record.Op{}, nil, err
	}
	if k.fits != nil {
		if err := k.fits(v, at, in); err != nil {
			return record.Op{}, nil, err
		}
	}
	setPlace(in, at, in.GetName())
	op, err := putPlaced(ids, k.kind, in.GetName(), normalize.Stored(in), c.ExpectRevision, w)
	if g, _ := m.(*pb.Gateway); err == nil && w.TenantBound && HasACME(g) {
		op.Txn.Then[0].Attributes.Flags = gatewayTenantBound
	}
	return op, in, err
}

const maxOverrideSummary = 48

// Override replaces a placed record in this region for a time. Config values stay in the store, since they can be large.
type Override struct {
	// Target is the key of the record that it replaces.
	Target   record.Key
	Revision uint64
	Expires  time.Time
	Writer   record.Writer
	// Summary is the default variant of a flag, or the start of a config value.
	Summary string
	// Flag is nil for a config entry.
	Flag *FlagView
}

// OverrideExpiry returns the time at which the record of an override expires.
func OverrideExpiry(r *record.Record) time.Time { return time.UnixMilli(int64(r.Attributes.Flags)) }

// DecodeOverride decodes the record of an override. It returns nil if that fails.
func DecodeOverride(r *record.Record) *Override {
	o := &Override{Target: OverrideTarget(r.Key), Revision: r.ModifyRevision, Expires: OverrideExpiry(r), Writer: r.Attributes.Writer}
	if o.Target.Kind != record.KindFlag {
		if o.Summary = strings.ToValidUTF8(string(r.Value[:min(len(r.Value), maxOverrideSummary)]), ""); len(r.Value) > maxOverrideSummary {
			o.Summary += "..."
		}
		return o
	}
	def := &pb.Flag{}
	if proto.Unmarshal(r.Value, def) != nil {
		return nil
	}
	def.Name = o.Target.Name
	compiled, err := flags.Compile(def)
	o.Summary, o.Flag = def.GetDefaultVariant(), &FlagView{RecordView[*pb.Flag]{Message: def, Meta: metaOf(r)}, compiled, err}
	return o
}

// overrideKind has no verbs, because an override is authorized as the record that it replaces.
func overrideKind() Kind {
	shown := Shown{scopes{record.ScopeRegion, record.ScopeRegion}, setOverride, removeOverride}
	return Kind{Words{"the override of", "override", "overrides", noOverride}, nil, shown, nil, Watch{}, Resource{}, nil}
}

func noOverride(stored string) error {
	kind, name, _ := strings.Cut(stored, "/")
	return fault.New(fault.NotFound, "%s %q has no override in this region", kind, name).WithHint("see `supercluster override list`")
}
