package registry

import (
	"cmp"
	"iter"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/tree"
	"supercluster/region/record"
	"supercluster/registry/valid"
)

// Defaults and limits of webhooks.
const (
	// MaxWebhooks is the number of webhooks that a tenant can have in a region.
	MaxWebhooks = 32
	// MaxWebhookTimeout is the longest time that a receiver can be given to respond.
	MaxWebhookTimeout = 30 * time.Second

	defaultWebhookTimeout = 10 * time.Second
	minWebhookTimeout     = 100 * time.Millisecond
	maxWebhookBatch       = 1000
)

// healthKind is the name by which a webhook selects the statuses of health checks.
const healthKind = "health"

// webhookTenantBound is the flag in the attributes of a webhook record that was written with a
// tenant-bound credential. It is not part of the message, so a client cannot set or clear it.
const webhookTenantBound = 1

// webhookWrittenShift is the position in those flags of the revision of the last write by a client.
// It is set only in versions that Reseal made.
const webhookWrittenShift = 8

// WebhookWritten returns the revision at which a client last wrote or deleted a webhook.
func WebhookWritten(r *record.Record) uint64 {
	if written := r.Attributes.Flags >> webhookWrittenShift; written != 0 && !r.Deleted {
		return written
	}
	return r.ModifyRevision
}

// WebhookView is a webhook as the view shows it. Its secrets are encrypted.
type WebhookView struct {
	RecordView[*pb.Webhook]
	// Key is the key of its record.
	Key record.Key
	// TenantBound is set if it must not connect to the server's loopback.
	TenantBound bool
	// Written is the revision at which a client last wrote it. A key rotation does not change it.
	Written uint64
}

func (w *WebhookView) in(key NamespaceKey) policyView {
	c := *w
	c.RecordView = *w.RecordView.in(key).(*RecordView[*pb.Webhook])
	return &c
}

// Webhook finds a webhook of a namespace.
func (v *View) Webhook(in NamespaceKey, name string) (*WebhookView, bool) {
	return findPolicy[*WebhookView](v, record.KindWebhook, in.Tenant, in.Namespace, name)
}

// Webhooks lists the webhooks of a namespace, by name.
func (v *View) Webhooks(in NamespaceKey) iter.Seq[*WebhookView] {
	return policies[*WebhookView](v, record.KindWebhook, in.Tenant, in.Namespace)
}

// TenantWebhooks returns the webhooks of a tenant, by namespace and name.
func (v *View) TenantWebhooks(tenant string) (all []*WebhookView) {
	v.eachNamespace(tenant, func(s *contents) bool {
		if tree.Of(s.policies).Len() > 0 {
			all = slices.AppendSeq(all, v.Webhooks(s.key))
		}
		return true
	})
	return all
}

// webhookKind is the row of webhooks. Only the view and a rollback see their encrypted secrets.
func webhookKind() Kind {
	k := placedKind[*pb.Webhook]{
		kind: record.KindWebhook, event: pb.Kind_KIND_WEBHOOK, words: Words{"webhook", "webhook", "webhooks", nil},
		judges: true, // it is written first, so it also reports the later transactions of its file
		normal: normalWebhook,
	}
	row := k.row()
	row.View.set = func(s *step, r *record.Record) bool { return takePolicy(s, r, decodeWebhook) }
	row.Resource.normal = func(m proto.Message) (proto.Message, error) {
		_, err := k.check(m)
		return withoutSecrets(m.(*pb.Webhook)), err
	}
	row.Resource.put = func(v *View, m proto.Message, c Condition, w Write) (record.Op, proto.Message, error) {
		in := proto.CloneOf(m.(*pb.Webhook))
		if _, err := k.check(in); err != nil {
			return record.Op{}, nil, err
		}
		op, err := putWebhook(v, in, c, w)
		return op, withoutSecrets(in), err
	}
	row.Resource.show = func(v *View, _ NamespaceKey, r *record.Record) proto.Message {
		m := &pb.Webhook{}
		if proto.Unmarshal(r.Value, m) != nil {
			return nil
		}
		if v == nil { // for a rollback
			return m
		}
		return withoutSecrets(m)
	}
	row.Watch.value = func(_ string, _ NamespaceKey, r *record.Record) proto.Message {
		m := &pb.Webhook{}
		_ = proto.Unmarshal(r.Value, m) // never fall back to the stored value, which contains the secrets
		return withoutSecrets(m)
	}
	return row
}

func decodeWebhook(r *record.Record, in NamespaceKey) (policyView, bool) {
	plain, ok := placedKind[*pb.Webhook]{}.decode(r, in)
	if !ok {
		return nil, false
	}
	return &WebhookView{*plain.(*RecordView[*pb.Webhook]), r.Key, r.Attributes.Flags&webhookTenantBound != 0, WebhookWritten(r)}, true
}

// putWebhook builds the write of a valid webhook, and replaces its secrets with their encrypted form.
func putWebhook(v *View, m *pb.Webhook, c Condition, w Write) (record.Op, error) {
	if err := w.check(); err != nil {
		return record.Op{}, err
	}
	at, ids, err := v.resolve("webhook", m.GetTenant(), m.GetNamespace())
	if err != nil {
		return record.Op{}, err
	}
	setPlace(m, at, m.GetName())
	old, exists := v.Webhook(at, m.GetName())
	if !exists && len(v.TenantWebhooks(at.Tenant)) >= MaxWebhooks {
		return record.Op{}, TooManyWebhooks(at.Tenant)
	}
	if w.TenantBound && valid.NamesLoopback(m.GetUrl()) {
		denied := fault.New(fault.Denied, "webhooks that are written with a tenant-bound credential must not connect to a loopback address").
			WithHint("use an address of the receiver's own host, or write the webhook with a region-wide credential")
		denied.Field = "webhook.url"
		return record.Op{}, denied
	}
	kept, err := sealSecrets(m, old, w)
	if err != nil {
		return record.Op{}, err
	}
	op, err := putPlaced(ids, record.KindWebhook, m.GetName(), m, c.ExpectRevision, w)
	if err != nil {
		return op, err
	}
	if w.TenantBound {
		op.Txn.Then[0].Attributes.Flags = webhookTenantBound
	}
	if kept { // a concurrent change of the secret must not be undone
		guard(op.Txn, old.Key, old.ModifyRevision)
	}
	return op, nil
}

// TooManyWebhooks is the error for a webhook beyond MaxWebhooks.
func TooManyWebhooks(tenant string) error {
	return fault.New(fault.Exhausted, "tenant %q has reached the limit of %d webhooks", tenant, MaxWebhooks).
		WithHint("delete a webhook, or select several kinds in one")
}

func normalWebhook(m *pb.Webhook) error {
	if m.GetBatch() > maxWebhookBatch {
		return fault.Field("webhook.batch", "is %d; the limit is %d", m.GetBatch(), maxWebhookBatch)
	}
	return cmp.Or(
		valid.WebhookURL("webhook.url", m.GetUrl()), validWebhookKinds(m.GetKinds()), valid.Line("webhook.prefix", m.GetPrefix(), valid.MaxConfigName),
		valid.Duration("webhook.timeout", &m.Timeout, defaultWebhookTimeout, minWebhookTimeout, MaxWebhookTimeout),
		normalWebhookSecrets(m), normalWebhookCA(m),
	)
}

func normalWebhookCA(m *pb.Webhook) error {
	if m.GetCa() != "" && !strings.HasPrefix(strings.ToLower(m.GetUrl()), "https:") {
		return fault.Field("webhook.ca", "requires an https URL").WithHint("remove it, or change the URL")
	}
	return valid.CA("webhook.ca", &m.Ca)
}

// selectableKinds is set by init, because it is derived from the table that refers to it.
var selectableKinds []string

func init() {
	selectableKinds = []string{healthKind}
	for k := record.FirstDataKind; int(k) < len(kinds); k++ {
		if kinds[k].Watch.Access != nil {
			selectableKinds = append(selectableKinds, k.Name())
		}
	}
	slices.Sort(selectableKinds)
}

func validWebhookKinds(names []string) error {
	hint := "use one or more of " + strings.Join(selectableKinds, ", ")
	if len(names) == 0 {
		return fault.Field("webhook.kinds", "is missing").WithHint("%s", hint)
	}
	for i, name := range names {
		field := valid.Indexed("webhook.kinds", i)
		if !slices.Contains(selectableKinds, name) {
			return fault.Field(field, "%s is not a kind that a webhook can select", valid.Quote(name)).WithHint("%s", hint)
		}
		if slices.Contains(names[:i], name) {
			return fault.Field(field, "%s is listed twice", valid.Quote(name))
		}
	}
	return nil
}

// SelectedKinds returns the kinds of records that a webhook selects. It skips invalid names.
func SelectedKinds(m *pb.Webhook) (all []record.Kind) {
	for _, name := range m.GetKinds() {
		kind := record.KindNamed(name)
		if name == healthKind {
			kind = record.KindCheckStatus
		}
		if slices.Contains(selectableKinds, name) && !slices.Contains(all, kind) {
			all = append(all, kind)
		}
	}
	return all
}
