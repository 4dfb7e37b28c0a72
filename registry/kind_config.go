package registry

import (
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/format"
	"supercluster/registry/valid"
)

// MaxConfigValue is the maximum size of a config value, in bytes.
const MaxConfigValue = 1 << 20

// Condition is what must hold for a put.
type Condition struct {
	// ExpectRevision: the record is at this revision; 0 does not check.
	ExpectRevision uint64
	// CreateOnly: the record does not exist.
	CreateOnly bool
	// AtOnce: a traffic policy is written without the rollout that it asks for.
	AtOnce bool
	// firstRoute: the transaction also writes the first route to the target of a traffic policy.
	firstRoute bool
	// committed is the view without the other writes of the transaction. It is nil if there are none.
	committed *View
}

func (c Condition) check() error {
	if c.CreateOnly && c.ExpectRevision != 0 {
		return fault.Field("expect_revision", "cannot be combined with create_only")
	}
	return nil
}

// PutConfigOp writes a config entry. The entry it answers has digest and format, and no value.
func PutConfigOp(v *View, in *pb.Config, c Condition, w Write) (record.Op, *pb.Config, error) {
	if err := w.check(); err != nil {
		return record.Op{}, nil, err
	}
	if in == nil {
		return record.Op{}, nil, fault.Field("config", "is missing")
	}
	if err := c.check(); err != nil {
		return record.Op{}, nil, err
	}
	k, ids, err := v.resolve("config", in.GetTenant(), in.GetNamespace())
	if err != nil {
		return record.Op{}, nil, err
	}
	if err := valid.ConfigName("config.name", in.GetName()); err != nil {
		return record.Op{}, nil, err
	}
	op, digest, err := putConfig("config", ids.key(record.KindConfig, in.GetName()), in.GetFormat(), in.GetValue())
	if err != nil {
		return record.Op{}, nil, err
	}
	if err := v.meetsSchemas("config", k, in.GetName(), in.GetFormat(), in.GetValue()); err != nil {
		return record.Op{}, nil, err
	}
	compare, otherwise := expecting(op.Key, c.ExpectRevision)
	if c.CreateOnly {
		compare, otherwise = []record.Compare{absent(op.Key)}, []record.TxnOp{peek(op.Key)}
	}
	out := &pb.Config{
		Tenant: k.Tenant, Namespace: k.Namespace, Name: in.GetName(), Format: format.OrText(in.GetFormat()), Digest: digest,
	}
	return w.txn(ids.tenant, record.ShardData, compare, []record.TxnOp{op}, otherwise), out, nil
}

// putConfig checks a value against its format and makes its put.
func putConfig(field string, k record.Key, f pb.Format, value []byte) (record.TxnOp, string, error) {
	if len(value) > MaxConfigValue {
		return record.TxnOp{}, "", fault.Oversized(valid.Nested(field, "value"), "a value", len(value), MaxConfigValue)
	}
	digest, err := format.DigestField(field, f, value)
	if err != nil {
		return record.TxnOp{}, "", err
	}
	op := put(k, value)
	op.Attributes.Format = uint8(format.OrText(f))
	return op, digest, nil
}

// ConfigAnswer gives a config entry as the API shows it. A record read without its value has no digest, and so
// has one whose content is not of its format: another API may have written it.
func ConfigAnswer(k ConfigKey, region string, r record.Record) *pb.Config {
	out := &pb.Config{
		Tenant: k.Tenant, Namespace: k.Namespace, Name: k.Name, Value: r.Value,
		Format: format.OrText(pb.Format(r.Attributes.Format)),
		Author: r.Attributes.Writer.Actor, Message: r.Attributes.Writer.Message,
		Meta: metaOf(&r).Answer(region),
	}
	if t := r.Attributes.Writer.Time; t != 0 {
		out.Time = timestamppb.New(time.Unix(0, t))
	}
	if r.Value != nil {
		if digest, err := format.Digest(out.GetFormat(), r.Value); err == nil {
			out.Digest = digest
		}
	}
	return out
}

// ConfigTxnOp makes the transaction of a request: all its entries are of one namespace.
func ConfigTxnOp(v *View, req *pb.TxnRequest, w Write) (record.Op, error) {
	if err := w.check(); err != nil {
		return record.Op{}, err
	}
	in, ids, err := v.resolve("", req.GetTenant(), req.GetNamespace())
	if err != nil {
		return record.Op{}, err
	}
	compare := make([]record.Compare, 0, len(req.GetCompare()))
	for i, c := range req.GetCompare() {
		rc, err := configCompare(valid.Indexed("compare", i), ids, c)
		if err != nil {
			return record.Op{}, err
		}
		compare = append(compare, rc)
	}
	then, err := configOps("then", ids, req.GetThen())
	if err != nil {
		return record.Op{}, err
	}
	otherwise, err := configOps("else", ids, req.GetElse())
	if err != nil {
		return record.Op{}, err
	}
	for _, list := range []struct {
		field string
		ops   []*pb.TxnOp
	}{{"then", req.GetThen()}, {"else", req.GetElse()}} {
		for i, op := range list.ops {
			if p := op.GetPut(); p != nil {
				if err := v.meetsSchemas(valid.Indexed(list.field, i)+".put", in, p.GetName(), p.GetFormat(), p.GetValue()); err != nil {
					return record.Op{}, err
				}
			}
		}
	}
	return w.txn(ids.tenant, record.ShardData, compare, then, otherwise), nil
}

// maxTxnOps bounds each list of a transaction.
const maxTxnOps = 128

var compareTargets = [...]record.CompareTarget{
	pb.Compare_TARGET_MODIFY_REVISION: record.CompareModifyRevision,
	pb.Compare_TARGET_CREATE_REVISION: record.CompareCreateRevision,
	pb.Compare_TARGET_VERSION:         record.CompareVersion,
	pb.Compare_TARGET_VALUE:           record.CompareValue,
}

var compareOperators = [...]record.CompareOperator{
	pb.Compare_OPERATOR_UNSPECIFIED: record.CompareEqual,
	pb.Compare_OPERATOR_EQUAL:       record.CompareEqual,
	pb.Compare_OPERATOR_NOT_EQUAL:   record.CompareNotEqual,
	pb.Compare_OPERATOR_GREATER:     record.CompareGreater,
	pb.Compare_OPERATOR_LESS:        record.CompareLess,
}

func configCompare(field string, ids namespaceIDs, c *pb.Compare) (record.Compare, error) {
	if c.GetTarget() == pb.Compare_TARGET_LOCK {
		return lockCompare(field, ids, c)
	}
	if c.GetTarget() == pb.Compare_TARGET_LEASE {
		return record.Compare{}, fault.Field(field+".target", "cannot be lease, because config entries have no leases").
			WithHint("to write only while you hold a lock, use the target lock")
	}
	if err := valid.ConfigName(field+".name", c.GetName()); err != nil {
		return record.Compare{}, err
	}
	target, operator := int(c.GetTarget()), int(c.GetOperator())
	if target <= 0 || target >= len(compareTargets) {
		return record.Compare{}, fault.Field(field+".target", "%d is not a valid comparison target", target).
			WithHint("use modify_revision, create_revision, version, value or lock")
	}
	if operator < 0 || operator >= len(compareOperators) {
		return record.Compare{}, fault.Field(field+".operator", "%d is not a valid operator", operator)
	}
	switch byValue := c.GetTarget() == pb.Compare_TARGET_VALUE; {
	case byValue && c.GetNumber() != 0:
		return record.Compare{}, fault.Field(field+".number", "cannot be used when the target is value").
			WithHint("put the string in `value`, or set the target to modify_revision, create_revision or version")
	case !byValue && len(c.GetValue()) > 0:
		return record.Compare{}, fault.Field(field+".value", "cannot be used when the target is a revision or the version").
			WithHint("use `number` instead")
	}
	return record.Compare{
		Key: ids.key(record.KindConfig, c.GetName()), Target: compareTargets[target],
		Operator: compareOperators[operator], Number: c.GetNumber(), Value: c.GetValue(),
	}, nil
}

// lockCompare checks a fencing token.
func lockCompare(field string, ids namespaceIDs, c *pb.Compare) (record.Compare, error) {
	switch operator := c.GetOperator(); {
	case c.GetName() == "":
		return record.Compare{}, fault.Field(field+".name", "is required")
	case operator < 0 || operator > pb.Compare_OPERATOR_NOT_EQUAL:
		return record.Compare{}, fault.Field(field+".operator", "must be equal or not_equal when the target is lock")
	case len(c.GetValue()) > 0:
		return record.Compare{}, fault.Field(field+".value", "cannot be used when the target is lock").WithHint("put the fencing token in `number`")
	case c.GetNumber() == 0:
		return record.Compare{}, fault.Field(field+".number", "must be a fencing token when the target is lock")
	}
	return record.Compare{
		Key: record.KVKey(ids.tenant, ids.namespace, c.GetName()), Target: record.CompareLock,
		Operator: compareOperators[c.GetOperator()], Number: c.GetNumber(),
	}, nil
}

func configOps(field string, ids namespaceIDs, in []*pb.TxnOp) ([]record.TxnOp, error) {
	if len(in) > maxTxnOps {
		return nil, fault.Field(field, "has %d operations, the limit is %d", len(in), maxTxnOps)
	}
	out := make([]record.TxnOp, 0, len(in))
	changed := make(map[string]int, len(in))
	for i, op := range in {
		ro, err := configOp(valid.Indexed(field, i), ids, op)
		if err != nil {
			return nil, err
		}
		if ro.Type != record.TxnGet {
			if first, twice := changed[ro.Key.Name]; twice {
				return nil, fault.Field(valid.Indexed(field, i), "changes %s, which %s also changes", valid.Quote(ro.Key.Name), valid.Indexed(field, first)).
					WithHint("a transaction can change each entry only once")
			}
			changed[ro.Key.Name] = i
		}
		out = append(out, ro)
	}
	return out, nil
}

func configOp(field string, ids namespaceIDs, op *pb.TxnOp) (record.TxnOp, error) {
	switch o := op.GetOp().(type) {
	case *pb.TxnOp_Put_:
		if err := valid.ConfigName(field+".put.name", o.Put.GetName()); err != nil {
			return record.TxnOp{}, err
		}
		ro, _, err := putConfig(field+".put", ids.key(record.KindConfig, o.Put.GetName()), o.Put.GetFormat(), o.Put.GetValue())
		return ro, err
	case *pb.TxnOp_Get_:
		if err := valid.ConfigName(field+".get.name", o.Get.GetName()); err != nil {
			return record.TxnOp{}, err
		}
		return get(ids.key(record.KindConfig, o.Get.GetName())), nil
	case *pb.TxnOp_Delete_:
		if err := valid.ConfigName(field+".delete.name", o.Delete.GetName()); err != nil {
			return record.TxnOp{}, err
		}
		return remove(ids.key(record.KindConfig, o.Delete.GetName())), nil
	default:
		return record.TxnOp{}, fault.Field(field, "has no operation").WithHint("use put, get or delete")
	}
}

// ConfigTxnAnswer reads the result of a transaction that ConfigTxnOp made. Of a retry that was recognised only
// Succeeded is known.
func ConfigTxnAnswer(region string, req *pb.TxnRequest, res record.Result) *pb.TxnResponse {
	out := &pb.TxnResponse{Header: &pb.WriteHeader{Revision: res.Revision, Duplicate: res.Duplicate}}
	if res.Txn == nil {
		return out
	}
	out.Succeeded = res.Txn.Succeeded
	ops := req.GetThen()
	if !out.GetSucceeded() {
		ops = req.GetElse()
	}
	in := NamespaceOf(req.GetTenant(), req.GetNamespace())
	for i, r := range res.Txn.Ops {
		if i < len(ops) {
			out.Results = append(out.Results, configResult(in, region, ops[i], r, res.Revision))
		}
	}
	return out
}

func configResult(in NamespaceKey, region string, op *pb.TxnOp, r record.TxnOpResult, revision uint64) *pb.TxnResult {
	switch o := op.GetOp().(type) {
	case *pb.TxnOp_Put_:
		return &pb.TxnResult{Config: &pb.Config{
			Tenant: in.Tenant, Namespace: in.Namespace, Name: o.Put.GetName(), Format: format.OrText(o.Put.GetFormat()),
			Meta: &pb.Meta{ModifyRevision: revision, Region: region},
		}}
	case *pb.TxnOp_Get_:
		if len(r.Records) == 0 {
			return &pb.TxnResult{}
		}
		return &pb.TxnResult{Config: ConfigAnswer(in.Config(o.Get.GetName()), region, r.Records[0])}
	default:
		return &pb.TxnResult{Deleted: r.Count}
	}
}

// meetsSchemas validates a config entry against the schemas whose prefix matches its name. A node
// does not enforce a schema until the schema is in its view.
func (v *View) meetsSchemas(field string, in NamespaceKey, name string, f pb.Format, value []byte) error {
	for s := range policies[*RecordView[*pb.Schema]](v, record.KindSchema, in.Tenant, in.Namespace) {
		if !strings.HasPrefix(name, s.Message.GetPrefix()) {
			continue
		}
		if err := format.Validate(s.Message, f, value); err != nil {
			wrong := fault.Field(valid.Nested(field, "value"), "%s violates schema %q: %s", valid.Quote(name), s.Message.GetName(), err).
				WithHint("supercluster get schema %s", s.Message.GetName())
			if cause, ok := fault.As(err); ok {
				return wrong.WithReason(cause.Reason, cause.Details)
			}
			return wrong
		}
	}
	return nil
}
