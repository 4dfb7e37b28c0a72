package registry

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/valid"
	"supercluster/secrets/envelope"
)

// Write is what goes with every write beside its content.
type Write struct {
	// RequestID makes the write exactly-once; empty when the client sent none.
	RequestID string
	// Seen is the highest revision the client had seen when it first sent RequestID.
	Seen uint64
	// Writer says who writes, when and why.
	Writer record.Writer
	// Trace ties the write to the commit that it becomes.
	Trace record.Trace
	// NewID gives 16 random bytes: what a new tenant is called between regions, and what encrypts a secret. Other puts need none.
	NewID func() [16]byte
	// Secrets encrypts private keys; nil: the server has no key for that.
	Secrets *envelope.Key
	// TenantBound is set if the writer's credential is limited to some tenants. The health checks
	// that it writes cannot connect to the server's loopback.
	TenantBound bool
	// ProbesSockets is set if health checks run on the machine of the proxy, where they can reach its Unix sockets.
	ProbesSockets bool
}

var ownerMark = regexp.MustCompile(`\[owner [^\]]+\]$`)

// OwnerMark returns the end of a change message with which a controller claims a record, or "". See kubernetes/internal/owned.
func OwnerMark(message string) string { return ownerMark.FindString(message) }

// MaxDescription is the maximum length of a description or of the message of a write, in bytes.
const MaxDescription = 1024

const maxRequestID = 64

// check refuses what the store would refuse, with the field's name.
func (w Write) check() error {
	if len(w.RequestID) > maxRequestID {
		return fault.Field("options.request_id", "is %d bytes long, the limit is %d", len(w.RequestID), maxRequestID)
	}
	return valid.Text("options.message", w.Writer.Message, MaxDescription)
}

// txn makes the operation of a transaction in a namespace.
func (w Write) txn(tenant, shard uint32, compare []record.Compare, then, otherwise []record.TxnOp) record.Op {
	return record.Op{
		Type: record.OpTxn, Tenant: tenant, RequestID: w.RequestID, Seen: w.Seen,
		Txn: &record.Txn{
			Shard: shard, Compare: compare, Then: then, Else: otherwise, Writer: w.Writer, Trace: w.Trace,
		},
	}
}

// tenancy makes one of the four tenant and namespace operations.
func (w Write) tenancy(kind record.OpType, tenant uint32, t record.Tenancy) record.Op {
	t.Writer, t.Trace = w.Writer, w.Trace
	return record.Op{Type: kind, Tenant: tenant, RequestID: w.RequestID, Seen: w.Seen, Tenancy: &t}
}

// encode gives the stored bytes of a message: the same message always has the same bytes.
func encode(m proto.Message) ([]byte, error) {
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "the message cannot be encoded")
	}
	return b, nil
}

func put(k record.Key, value []byte) record.TxnOp {
	return record.TxnOp{Type: record.TxnPut, Key: k, Value: value}
}

func remove(k record.Key) record.TxnOp { return record.TxnOp{Type: record.TxnDelete, Key: k} }

func removeRange(r record.Range) record.TxnOp {
	return record.TxnOp{Type: record.TxnDeleteRange, Range: r}
}

func get(k record.Key) record.TxnOp { return record.TxnOp{Type: record.TxnGet, Key: k} }

// peek reads the revisions of a record without its value.
func peek(k record.Key) record.TxnOp {
	return record.TxnOp{Type: record.TxnRange, Range: record.Range{
		Shard: k.Shard, Tenant: k.Tenant, Namespace: k.Namespace, Kind: k.Kind, Scope: k.Scope,
		From: k.Name, To: k.Name + "\x00", Limit: 1, KeysOnly: true,
	}}
}

// absent holds while there is no record.
func absent(k record.Key) record.Compare {
	return record.Compare{Key: k, Target: record.CompareCreateRevision, Operator: record.CompareEqual}
}

// created holds while the record is the one that was created at a revision.
func created(k record.Key, revision uint64) record.Compare {
	return record.Compare{Key: k, Target: record.CompareCreateRevision, Operator: record.CompareEqual, Number: revision}
}

// unchanged holds while the record is at a revision.
func unchanged(k record.Key, revision uint64) record.Compare {
	return record.Compare{Key: k, Target: record.CompareModifyRevision, Operator: record.CompareEqual, Number: revision}
}

// expecting is the guard of a write with expect_revision: the compares, and what to read when they fail so that
// Outcome can tell the current revision. 0 guards nothing.
func expecting(k record.Key, revision uint64) (compare []record.Compare, otherwise []record.TxnOp) {
	if revision == 0 {
		return nil, nil
	}
	return []record.Compare{unchanged(k, revision)}, []record.TxnOp{peek(k)}
}

// ExpectRevision returns the error of a write that expects a revision of a record which is at another one. It accepts any for 0.
func ExpectRevision(k record.Key, current, expected uint64) error {
	if expected == 0 {
		return nil
	}
	return unmetCompare(unchanged(k, expected), record.Record{ModifyRevision: current})
}

// Outcome says whether a write did what it was for: a compare that did not hold is Exists or Conflict (with the
// current revision), a delete of what does not exist NotFound, a status other than OK its kind. Transactions of
// ConfigTxnOp are not for it: there a compare that does not hold is an answer (ConfigTxnAnswer).
func Outcome(op record.Op, res record.Result) error {
	if res.Status != record.StatusOK {
		if err := tenancyFault(op, res.Status); err != nil {
			return err
		}
		res.Detail = sizes.Replace(res.Detail)
		return res.Fault(&op)
	}
	if op.Txn == nil || res.Txn == nil {
		return nil
	}
	if !res.Txn.Succeeded {
		return unmet(op.Txn, res)
	}
	if len(op.Txn.Then) == 0 { // an edit that changes nothing
		return nil
	}
	// A retry that was recognised answers for the first run: what that deleted is gone by now.
	if first := op.Txn.Then[0]; first.Type == record.TxnDelete && !res.Duplicate && deletedNothing(res.Txn) && !deletedRollout(op.Txn, res.Txn) {
		return missing(first.Key)
	}
	return nil
}

// sizes says the limits of the store as people say them.
var sizes = strings.NewReplacer(
	strconv.Itoa(record.MaxReadBytes)+" bytes", fault.Size(record.MaxReadBytes),
	strconv.Itoa(record.MaxEntryReadBytes)+" bytes", fault.Size(record.MaxEntryReadBytes),
)

func deletedNothing(res *record.TxnResult) bool { return len(res.Ops) > 0 && res.Ops[0].Count == 0 }

// deletedRollout reports whether the delete of a policy removed its rollout, which is all there is of a first version.
func deletedRollout(t *record.Txn, res *record.TxnResult) bool {
	return len(res.Ops) == 2 && t.Then[1].Key.Kind == record.KindRollout && res.Ops[1].Count > 0
}

// unmet says which compare of a transaction did not hold. Beside each compare, the transaction read its record.
func unmet(txn *record.Txn, res record.Result) error {
	for i, c := range txn.Compare {
		if i >= len(res.Txn.Ops) {
			break
		}
		var now record.Record
		if found := res.Txn.Ops[i].Records; len(found) > 0 {
			now = found[0]
		}
		if err := unmetCompare(c, now); err != nil {
			return err
		}
	}
	return fault.New(fault.Conflict, "the record was modified concurrently").WithHint("read it again, then retry")
}

// unmetCompare judges one compare that this package makes; nil: it holds.
func unmetCompare(c record.Compare, now record.Record) error {
	switch {
	case c.Operator == record.CompareLess: // see KeepProtections
		if now.ModifyRevision < c.Number {
			return nil
		}
		return fault.New(fault.Conflict, "%s was modified concurrently", thing(c.Key)).WithHint("retry").WithRevision(now.ModifyRevision)
	case c.Target == record.CompareCreateRevision && c.Number == 0:
		if now.ModifyRevision == 0 {
			return nil
		}
		return fault.New(fault.Exists, "%s already exists", thing(c.Key)).WithRevision(now.ModifyRevision)
	case c.Target == record.CompareModifyRevision && now.ModifyRevision == c.Number:
		return nil
	case now.ModifyRevision == 0:
		return fault.New(fault.Conflict, "%s does not exist", thing(c.Key)).
			WithHint("expected revision %d", c.Number)
	case c.Target == record.CompareCreateRevision && now.CreateRevision != c.Number:
		return fault.New(fault.Conflict, "%s was recreated at revision %d", thing(c.Key), now.CreateRevision).
			WithRevision(now.ModifyRevision)
	case c.Target == record.CompareModifyRevision && now.ModifyRevision != c.Number:
		return fault.New(fault.Conflict, "%s is at revision %d, expected %d", thing(c.Key), now.ModifyRevision, c.Number).
			WithHint("read it again, then retry").WithRevision(now.ModifyRevision)
	default:
		return nil
	}
}

// missing says that a record does not exist.
func missing(k record.Key) error {
	if say := KindOf(k.Kind).Words.missing; say != nil {
		return say(k.Name)
	}
	return fault.New(fault.NotFound, "there is no %s", thing(k))
}

func noDefinition(service string) error {
	return fault.New(fault.NotFound, "service %q has no definition", service).
		WithHint("to remove its instances, deregister them individually")
}

func noInstanceNamed(name string) error {
	service, id, _ := SplitInstanceName(name)
	return noInstance(service, id)
}

func noInstance(service, id string) error {
	return fault.New(fault.NotFound, "service %q has no instance %q in this region", service, id).
		WithHint("list them: supercluster service get %s", service)
}

func noCheck(service, id, check string) error {
	return fault.New(fault.NotFound, "instance %q of service %q has no check %q", id, service, check)
}

// thing names a record for people.
func thing(k record.Key) string {
	noun := KindOf(k.Kind).Words.Of
	if noun == "" {
		noun = fmt.Sprintf("record of kind %d", k.Kind)
	}
	if k.Kind == record.KindRole || k.Kind == record.KindBinding {
		k.Name = NameOf(&k)
	}
	return noun + " " + valid.Quote(k.Name)
}

// tenancyFault names the tenant or namespace that an operation was about; nil: it was about neither, or the status says it all.
func tenancyFault(op record.Op, status record.Status) error {
	t := op.Tenancy
	if t == nil {
		return nil
	}
	what := fmt.Sprintf("tenant %q", t.Tenant)
	hint := "first delete its namespaces and the contents of `default`, including its keys and leases"
	if op.Type == record.OpCreateNamespace || op.Type == record.OpDeleteNamespace {
		what = fmt.Sprintf("namespace %q of tenant %q", t.Namespace, t.Tenant)
		hint = "delete its contents first, including its keys and leases"
	}
	switch status {
	case record.StatusExists:
		return fault.New(fault.Exists, "%s already exists", what)
	case record.StatusNotFound:
		return fault.New(fault.NotFound, "there is no %s", what)
	case record.StatusNotEmpty:
		return fault.New(fault.Conflict, "%s is not empty", what).WithReason(fault.NotEmpty, nil).WithHint("%s", hint)
	default:
		return nil
	}
}

// DeleteOverrideOp removes the override of a record. Unless expect is 0, the override must have that revision.
func DeleteOverrideOp(target record.Key, expect uint64, w Write) (record.Op, error) {
	key := OverrideKey(target)
	compare, otherwise := expecting(key, expect)
	return w.txn(key.Tenant, record.ShardData, compare, []record.TxnOp{remove(key)}, otherwise), w.check()
}
