package vault

import (
	"encoding/json"
	"strconv"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// readFields reads a secret of KV version 1. Its lease tells clients when to read it again.
func (h *Handler) readFields(req *request) (response, error) {
	if req.isFolder() {
		return notFound, nil
	}
	resp, err := h.Secrets.RevealSecret(req.ctx, &pb.RevealSecretRequest{Tenant: req.tenant, Namespace: req.namespace, Name: req.name})
	if isMissing(err) {
		return notFound, nil
	}
	req.warnOfBinary(resp.GetValue())
	refresh, _ := req.mount.TTLs()
	if ttl, _ := (params{"ttl": json.RawMessage(strconv.Quote(resp.GetValue().GetFields()["ttl"]))}).duration("ttl"); ttl > 0 {
		refresh = ttl
	}
	return response{data: dataOf(resp.GetValue()), lease: lease{duration: refresh}}, err
}

// writeFields writes a secret of KV version 1, whose fields are the whole body.
func (h *Handler) writeFields(req *request) (response, error) {
	verb := req.writeVerb()
	if err := h.admitWrite(req, pb.SecretService_PutSecret_FullMethodName, verb); err != nil {
		return response{}, err
	}
	fields, err := req.readBody(MaxBody)
	if err != nil {
		return response{}, err
	}
	if len(fields) == 0 {
		return response{}, fault.New(fault.Invalid, "missing data fields")
	}
	put := req.newPut()
	if put.Value, err = valueOf(fields); err != nil {
		return response{}, err
	}
	resp, err := h.addVersion(req, put, verb)
	resp.data = nil
	return resp, err
}
