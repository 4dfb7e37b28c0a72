package kv

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"supercluster/api/consul/endpoint"
	"supercluster/api/keyspace"
	"supercluster/region/record"
)

func (h handlers) put(ctx context.Context, r *endpoint.Request) (res endpoint.Response, err error) {
	if r.Rest == "" {
		return res, errMissingKey
	}
	if err := exclusive(r, "cas", "acquire", "release"); err != nil {
		return res, err
	}
	step := keyspace.Step{Verb: record.StepSet, Key: r.Rest, Value: r.Body}
	if step.Flags, err = number(r, "flags"); err != nil {
		return res, err
	}
	switch {
	case r.Query.Has("cas"):
		step.Verb = record.StepSetAt
		step.Index, err = number(r, "cas")
	case r.Query.Has("acquire"):
		step.Verb, step.Session = record.StepAcquire, strings.ToLower(r.Query.Get("acquire"))
	case r.Query.Has("release"):
		step.Verb, step.Session = record.StepRelease, strings.ToLower(r.Query.Get("release"))
	}
	if err != nil {
		return res, err
	}
	return h.write(ctx, r, step)
}

func (h handlers) delete(ctx context.Context, r *endpoint.Request) (res endpoint.Response, err error) {
	if err := exclusive(r, "recurse", "cas"); err != nil {
		return res, err
	}
	step := keyspace.Step{Verb: record.StepDelete, Key: r.Rest}
	switch {
	case r.Query.Has("recurse"):
		return endpoint.Response{Value: true}, Space(h.keys, r).DeleteTree(ctx, r.Rest)
	case r.Rest == "":
		return res, errMissingKey
	case r.Query.Has("cas"):
		step.Verb = record.StepDeleteAt
		if step.Index, err = number(r, "cas"); err != nil {
			return res, err
		}
	}
	return h.write(ctx, r, step)
}

// write responds with whether the condition of a step held.
func (h handlers) write(ctx context.Context, r *endpoint.Request, step keyspace.Step) (endpoint.Response, error) {
	result, err := Space(h.keys, r).Sequence(ctx, &keyspace.Sequence{Steps: []keyspace.Step{step}, Quiet: true})
	if err != nil || result.Succeeded {
		return endpoint.Response{Value: true}, err
	}
	switch failed := &result.Steps[0]; {
	case failed.Failure == record.StepNoSession || lacksSession(&step):
		return endpoint.Response{}, endpoint.Errorf(http.StatusInternalServerError, "%s", Explain(&step, failed))
	case failed.Failure == record.StepContender:
		return endpoint.Response{}, endpoint.Errorf(http.StatusConflict, "%s", Explain(&step, failed))
	default:
		return endpoint.Response{Value: false}, nil
	}
}

func lacksSession(s *keyspace.Step) bool {
	return s.Session == "" && (s.Verb == record.StepAcquire || s.Verb == record.StepRelease)
}

// Explain returns Consul's text for a step that has failed.
func Explain(s *keyspace.Step, r *keyspace.StepResult) string {
	var current record.Record
	if len(r.Records) > 0 {
		current = r.Records[0]
	}
	switch missing := r.Failure == record.StepMissing; {
	case lacksSession(s):
		return "missing session"
	case r.Failure == record.StepNoSession:
		return fmt.Sprintf("invalid session %q", s.Session)
	case r.Failure == record.StepContender:
		return fmt.Sprintf("failed to write key %q, the write would change the queue of a lock of the etcd or native API", s.Key)
	case r.Failure == record.StepDelayed:
		return fmt.Sprintf("failed to lock key %q due to lock delay", s.Key)
	case s.Verb == record.StepAcquire:
		return fmt.Sprintf("failed to lock key %q, lock is already held", s.Key)
	case s.Verb == record.StepRelease:
		return fmt.Sprintf("failed to unlock key %q, lock isn't held, or is held by another session", s.Key)
	case s.Verb == record.StepSetAt:
		return fmt.Sprintf("failed to set key %q, index is stale", s.Key)
	case s.Verb == record.StepDeleteAt:
		return fmt.Sprintf("failed to delete key %q, index is stale", s.Key)
	case s.Verb == record.StepCheckSession && missing:
		return fmt.Sprintf("failed to check session, key %q doesn't exist", s.Key)
	case s.Verb == record.StepCheckSession:
		return fmt.Sprintf("failed session check for key %q, current session %q != %q", s.Key, current.Attributes.Session, s.Session)
	case s.Verb == record.StepCheckIndex && missing:
		return fmt.Sprintf("failed to check index, key %q doesn't exist", s.Key)
	case s.Verb == record.StepCheckIndex:
		return fmt.Sprintf("failed index check for key %q, current modify index %d != %d", s.Key, current.ModifyRevision, s.Index)
	case missing:
		return fmt.Sprintf("key %q doesn't exist", s.Key)
	default:
		return fmt.Sprintf("key %q exists", s.Key)
	}
}

// exclusive returns an error if a request has more than one of some parameters.
func exclusive(r *endpoint.Request, names ...string) error {
	found := 0
	for _, name := range names {
		if r.Query.Has(name) {
			found++
		}
	}
	if found > 1 {
		return endpoint.Errorf(http.StatusBadRequest, "Conflicting flags: %s", r.Query.Encode())
	}
	return nil
}

// number returns a parameter, or 0 if it is missing.
func number(r *endpoint.Request, name string) (uint64, error) {
	if !r.Query.Has(name) {
		return 0, nil
	}
	n, err := strconv.ParseUint(r.Query.Get(name), 10, 64)
	if err != nil {
		return 0, endpoint.Errorf(http.StatusInternalServerError, "%v", err)
	}
	return n, nil
}
