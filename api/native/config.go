package native

import (
	"bytes"
	"context"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/rpc"
	"supercluster/federation/overrides/overrideapi"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/format"
	"supercluster/registry/rbac"
)

// configService holds config entries. Its writes do not wait for the view, as entries are read from the store,
// which shows a write before it is answered.
type configService struct {
	pb.UnimplementedConfigServiceServer
	api *API
}

func (s configService) PutConfig(ctx context.Context, req *pb.PutConfigRequest) (*pb.PutConfigResponse, error) {
	in := req.GetConfig()
	key := registry.NamespaceOf(in.GetTenant(), in.GetNamespace()).Config(in.GetName())
	warnings := s.api.configWarnings(ctx, key.Ref(), in.GetFormat(), in.GetValue())
	call, cond := core.CallFrom(ctx), registry.Condition{ExpectRevision: req.GetExpectRevision(), CreateOnly: req.GetCreateOnly()}
	write, err := s.api.core.Writes.PrepareConfig(ctx, call.Caller, key.Ref(), in, cond, req.GetOptions())
	if err != nil {
		return nil, err
	}
	txn, message, writer := write.Op.Txn, write.Message, write.Writer // keeps the rest of write off the heap
	return core.ProposeLast(ctx, s.api.core.Writes, write.Op, func(res record.Result, err error) (*pb.PutConfigResponse, error) {
		return s.respondToPut(ctx, &core.Written{Op: record.Op{Txn: txn}, Message: message, Writer: writer, Result: res}, warnings, err)
	})
}

// respondToPut returns the response to a put that has been proposed.
func (s configService) respondToPut(ctx context.Context, done *core.Written, warnings []string, err error) (*pb.PutConfigResponse, error) {
	if err != nil {
		return nil, err
	}
	resp := &pb.PutConfigResponse{Config: done.Message.(*pb.Config)}
	if !done.Result.Duplicate {
		resp.Warnings = warnings
	} else if err := s.checkDuplicate(ctx, done); err != nil {
		return nil, err
	}
	if core.CallFrom(ctx).OmitConfig {
		resp.Header = core.WriteHeader(done.Result)
	} else {
		resp.Header = s.finishAnswer(ctx, resp.Config, done)
	}
	return resp, nil
}

// configWarnings returns the warnings about a put, before it runs. A token in the value is stored, because values are opaque.
func (api *API) configWarnings(ctx context.Context, ref registry.Ref, format pb.Format, value []byte) []string {
	warnings := api.droppedFormat(ctx, ref, format)
	if bytes.Contains(value, []byte(rbac.TokenPrefix)) && rbac.ContainsToken(string(value)) {
		warnings = append(warnings, "the value contains an API token, which every reader of the entry and every backup then has; "+
			"revoke it, and store its replacement with `supercluster secret put`")
	}
	return warnings
}

// droppedFormat returns a warning if a put without a format would turn a structured entry into text.
// It reads the newest version, which the store usually has in memory.
func (api *API) droppedFormat(ctx context.Context, ref registry.Ref, given pb.Format) []string {
	if given != pb.Format_FORMAT_UNSPECIFIED || ref.Kind != record.KindConfig {
		return nil
	}
	was := api.core.Records.Format(ctx, ref)
	if was == pb.Format_FORMAT_UNSPECIFIED || was == pb.Format_FORMAT_TEXT {
		return nil
	}
	return []string{"the format changed from " + format.Name(was) + " to text, so the value was not validated; specify the format to keep it"}
}

// put writes an entry and gives it without its value.
func (s configService) put(
	ctx context.Context, ref registry.Ref, in *pb.Config, cond registry.Condition, o *pb.WriteOptions,
) (*pb.WriteHeader, *pb.Config, error) {
	done, err := s.api.core.Writes.Config(ctx, core.CallFrom(ctx).Caller, ref, in, cond, o)
	if err != nil {
		return nil, nil, err
	}
	answer := done.Message.(*pb.Config)
	return s.finishAnswer(ctx, answer, &done), answer, nil
}

// finishAnswer fills in what the writer, the result and the record of a put tell, and gives the header.
func (s configService) finishAnswer(ctx context.Context, answer *pb.Config, done *core.Written) *pb.WriteHeader {
	res, writer := &done.Result, &done.Writer
	// The parts are one allocation: puts come by the ten thousand.
	var parts struct {
		header pb.WriteHeader
		meta   pb.Meta
		source pb.Source
		age    durationpb.Duration
		time   timestamppb.Timestamp
	}
	header, meta, source, at := &parts.header, &parts.meta, &parts.source, &parts.time
	header.Revision, header.Duplicate = res.Revision, res.Duplicate
	meta.ModifyRevision, meta.Region = res.Revision, s.api.cfg.RegionName
	s.api.core.Records.Version(ctx, meta, done.Op.Txn.Then[0].Key, res.Revision)
	source.Revision, source.Region, source.Incarnation = res.Revision, s.api.cfg.RegionName, s.api.core.Reads.Incarnation()
	source.Age = &parts.age
	answer.Author, answer.Message, answer.Meta, answer.Source = writer.Actor, writer.Message, meta, source
	if !res.Duplicate {
		written := time.Unix(0, writer.Time)
		at.Seconds, at.Nanos = written.Unix(), int32(written.Nanosecond())
		answer.Time = at
	}
	return header
}

func (s configService) GetConfig(ctx context.Context, req *pb.GetConfigRequest) (*pb.GetConfigResponse, error) {
	key := registry.NamespaceOf(req.GetTenant(), req.GetNamespace()).Config(req.GetName())
	v, header, rec, err := s.api.records(ctx, !req.GetIgnoreOverrides() && req.GetRevision() == 0, req.GetRead()).
		Read(ctx, core.CallFrom(ctx).Caller, key.Ref(), req.GetRevision(), req.GetRead())
	if err != nil {
		return nil, err
	}
	resp := &pb.GetConfigResponse{Header: header, Config: v.Config(key, &rec)}
	return resp, core.AddJSON(req, resp)
}

func (s configService) ListConfigs(ctx context.Context, req *pb.ListConfigsRequest) (*pb.ListConfigsResponse, error) {
	ns := registry.NamespaceOf(req.GetTenant(), req.GetNamespace())
	p, err := pageOf(req.GetPageSize(), req.GetPageToken(), "configs", ns.Tenant, ns.Namespace, req.GetPrefix())
	if err != nil {
		return nil, err
	}
	l := p.listing(ns.Config(req.GetPrefix()).Ref())
	if l.KeysOnly, l.CountOnly = req.GetKeysOnly(), req.GetCountOnly(); p.revision == 0 {
		l.Revision = req.GetRevision()
	} else if req.GetRevision() != 0 && req.GetRevision() != p.revision {
		return nil, badToken("the token belongs to a list at a different revision")
	}
	v, header, res, err := s.api.records(ctx, !req.GetIgnoreOverrides() && req.GetRevision() == 0, req.GetRead()).
		List(ctx, core.CallFrom(ctx).Caller, l, req.GetRead())
	if err != nil {
		return nil, err
	}
	resp := &pb.ListConfigsResponse{Header: header, Count: res.Count, NextPageToken: p.after(header, &res)}
	for i := range res.Records {
		resp.Configs = append(resp.Configs, configEntry(v, ns, res.Records[i], req.GetKeysOnly()))
	}
	return resp, nil
}

// configEntry shows a record of a list. Without its value there is nothing to digest.
func configEntry(v *core.Reading, ns registry.NamespaceKey, rec record.Record, keysOnly bool) *pb.Config {
	answer := v.Config(ns.Config(rec.Key.Name), &rec)
	if keysOnly {
		answer.Value, answer.Digest = nil, ""
	}
	return answer
}

func (s configService) DeleteConfig(ctx context.Context, req *pb.DeleteConfigRequest) (*pb.DeleteConfigResponse, error) {
	ref := registry.RefTo(record.KindConfig, req.GetTenant(), req.GetNamespace(), req.GetName())
	op, err := s.api.core.Writes.PrepareConfigDelete(ctx, core.CallFrom(ctx).Caller, ref, req.GetExpectRevision(), req.GetOptions())
	if err != nil {
		return nil, err
	}
	return core.ProposeLast(ctx, s.api.core.Writes, op, func(res record.Result, err error) (*pb.DeleteConfigResponse, error) {
		if err != nil {
			return nil, err
		}
		return &pb.DeleteConfigResponse{Header: core.WriteHeader(res)}, nil
	})
}

func (s configService) ListConfigHistory(ctx context.Context, req *pb.ListConfigHistoryRequest) (*pb.ListConfigHistoryResponse, error) {
	ns := registry.NamespaceOf(req.GetTenant(), req.GetNamespace())
	h, err := s.api.history(ctx, ns.Config(req.GetName()).Ref(), req)
	if err != nil {
		return nil, err
	}
	resp := &pb.ListConfigHistoryResponse{Header: h.header}
	left := maxAnswer
	for i, version := range h.versions {
		if !req.GetKeysOnly() {
			left -= len(version.Value)
		}
		if resp.NextPageToken = h.endsBefore(i, left); resp.GetNextPageToken() != "" {
			break
		}
		if left < 0 {
			return nil, fault.New(fault.TooLarge, "the combined size of the versions of %q exceeds %s", req.GetName(), fault.Size(maxAnswer)).
				WithHint("use page_size to paginate, limit to request fewer versions, or keys_only to omit the values")
		}
		entry := configEntry(h.reading, ns, version.Record, req.GetKeysOnly())
		resp.Versions = append(resp.Versions, &pb.ConfigVersion{Config: entry, Deleted: version.Deleted})
	}
	return resp, nil
}

func (s configService) RollbackConfig(ctx context.Context, req *pb.RollbackConfigRequest) (*pb.RollbackConfigResponse, error) {
	ref := registry.RefTo(record.KindConfig, req.GetTenant(), req.GetNamespace(), req.GetName())
	old, _, err := resourceService{api: s.api}.version(ctx, ref, req.GetToRevision())
	if err != nil {
		return nil, err
	}
	header, answer, err := s.put(ctx, ref, old.GetConfig(), registry.Condition{ExpectRevision: req.GetExpectRevision()}, req.GetOptions())
	return &pb.RollbackConfigResponse{Header: header, Config: answer}, err
}

func (s configService) Txn(ctx context.Context, req *pb.TxnRequest) (*pb.TxnResponse, error) {
	c := core.CallFrom(ctx)
	if err := c.DecideTxn(s.api.cfg.Views.View(), req); err != nil {
		return nil, err
	}
	dropped := [2][]string{s.droppedFormats(ctx, req, req.GetThen()), s.droppedFormats(ctx, req, req.GetElse())}
	op, res, err := s.api.core.Writes.Txn(ctx, func(v *registry.View) (record.Op, error) {
		return registry.ConfigTxnOp(v, req, s.api.core.Writes.Of(ctx, c.Caller, req.GetOptions()))
	})
	if err != nil {
		return nil, err
	}
	answer := registry.ConfigTxnAnswer(s.api.cfg.RegionName, req, res)
	s.txnSources(ctx, answer, op, res)
	if answer.Warnings = dropped[1]; answer.GetSucceeded() {
		answer.Warnings = dropped[0]
	}
	if res.Duplicate {
		answer.Warnings = nil
	}
	return answer, nil
}

// droppedFormats returns the warnings of the puts of a transaction, before it runs.
func (s configService) droppedFormats(ctx context.Context, req *pb.TxnRequest, ops []*pb.TxnOp) (warnings []string) {
	for _, op := range ops {
		if put := op.GetPut(); put != nil {
			ref := registry.RefTo(record.KindConfig, req.GetTenant(), req.GetNamespace(), put.GetName())
			for _, w := range s.api.configWarnings(ctx, ref, put.GetFormat(), put.GetValue()) {
				warnings = append(warnings, "config "+put.GetName()+": "+w)
			}
		}
	}
	return warnings
}

// txnSources says of each entry that a transaction put or read where it was written, and of those put their version. What is read may
// still be another region's, from before it had its home here.
func (s configService) txnSources(ctx context.Context, answer *pb.TxnResponse, op record.Op, res record.Result) {
	v, ran := s.api.core.Reads.Written(), op.Txn.Then
	if !answer.GetSucceeded() {
		ran = op.Txn.Else
	}
	for i, result := range answer.GetResults() {
		c, origin := result.GetConfig(), &record.Origin{}
		if c == nil {
			continue
		}
		if read := res.Txn.Ops[i].Records; len(read) > 0 {
			origin = &read[0].Origin
		} else {
			s.api.core.Records.Version(ctx, c.GetMeta(), ran[i].Key, res.Revision)
		}
		c.Source = v.Placed(origin, c.GetMeta().GetModifyRevision())
	}
}

func (api *API) overrideService() rpc.Service {
	return (&overrideapi.Service{Core: api.core, Region: api.cfg.Region}).Describe()
}
