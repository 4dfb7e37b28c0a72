package ofrep

import (
	"net/http"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/access"
)

const flagsPath = "/ofrep/v1/evaluate/flags"

// Serves reports whether a path belongs to the protocol.
func Serves(path string) bool { return strings.HasPrefix(path, "/ofrep/") }

// Handler serves the paths for which Serves is true. All fields are required.
type Handler struct {
	// Flags is called with the context of the HTTP request.
	Flags pb.FlagServiceClient
	// Admit returns the caller if it may call a method of Flags, which is given by its full name.
	// It is called before the body is read.
	Admit func(r *http.Request, method string) (access.Principal, error)
	// Challenge returns the WWW-Authenticate header of a response with status 401.
	Challenge func(r *http.Request) string
}

func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	key, single := strings.CutPrefix(r.URL.Path, flagsPath+"/")
	switch {
	case !single && r.URL.Path != flagsPath:
		writeJSON(w, http.StatusNotFound, failure{Code: codeGeneral, Details: "unknown path; use POST " + flagsPath + "[/KEY]"})
	case r.Method != http.MethodPost:
		w.Header().Set("Allow", http.MethodPost)
		writeJSON(w, http.StatusMethodNotAllowed, failure{Code: codeGeneral, Details: "the method must be POST"})
	case single:
		if err := h.evaluateOne(w, r, key); err != nil {
			h.fail(w, r, &key, err)
		}
	default:
		if err := h.evaluateAll(w, r); err != nil {
			h.fail(w, r, nil, err)
		}
	}
}

func (h *Handler) evaluateOne(w http.ResponseWriter, r *http.Request, key string) error {
	in, err := h.readRequest(r, pb.FlagService_EvaluateFlag_FullMethodName)
	if err != nil {
		return err
	}
	resp, err := h.Flags.EvaluateFlag(r.Context(), &pb.EvaluateFlagRequest{Tenant: in.tenant, Namespace: in.namespace, Name: key, Context: in.context})
	if err != nil {
		return err
	}
	code := http.StatusOK
	if resp.GetEvaluation().GetError() != "" {
		code = http.StatusBadRequest
	}
	writeJSON(w, code, resultOf(resp.GetEvaluation()))
	return nil
}

func (h *Handler) evaluateAll(w http.ResponseWriter, r *http.Request) error {
	in, err := h.readRequest(r, pb.FlagService_EvaluateFlags_FullMethodName)
	if err != nil {
		return err
	}
	resp, err := h.Flags.EvaluateFlags(r.Context(), &pb.EvaluateFlagsRequest{Tenant: in.tenant, Namespace: in.namespace, Context: in.context})
	if err != nil {
		return err
	}
	results := make([]any, len(resp.GetEvaluations()))
	for i, e := range resp.GetEvaluations() {
		results[i] = resultOf(e)
	}
	if err := writeIfChanged(w, r, map[string]any{"flags": results}); err != nil {
		return fault.Wrap(fault.Internal, err, "cannot encode the response")
	}
	return nil
}
