package ofrep

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/client/flags"
	"supercluster/internal/base/fault"
	"supercluster/registry/flagspec"
)

// The error codes of OpenFeature.
const (
	codeGeneral        = "GENERAL"
	codeParseError     = "PARSE_ERROR"
	codeInvalidContext = "INVALID_CONTEXT"
	codeFlagNotFound   = "FLAG_NOT_FOUND"
)

type success struct {
	Key      string   `json:"key"`
	Value    any      `json:"value"`
	Variant  string   `json:"variant"`
	Reason   string   `json:"reason"`
	Metadata metadata `json:"metadata,omitzero"`
}

type metadata struct {
	Rule            string `json:"rule,omitempty"`
	Disabled        bool   `json:"disabled,omitempty"`
	Override        bool   `json:"override,omitempty"`
	OverrideExpires string `json:"overrideExpires,omitempty"`
}

type failure struct {
	Key     *string `json:"key,omitempty"` // nil if a bulk request failed as a whole
	Code    string  `json:"errorCode"`
	Details string  `json:"errorDetails"`
}

// resultOf returns a success or a failure.
func resultOf(e *pb.FlagEvaluation) any {
	if e.GetError() != "" {
		return failure{Key: &e.Name, Code: codeParseError, Details: e.GetError()}
	}
	s := success{Key: e.GetName(), Value: e.GetValue().AsInterface(), Variant: e.GetVariant(), Reason: e.GetReason(), Metadata: metadata{Rule: e.GetRule()}}
	if expires := e.GetOverrideExpires(); expires != nil {
		s.Metadata.Override, s.Metadata.OverrideExpires = true, expires.AsTime().Format(time.RFC3339)
	}
	// Some providers choose between integer and float by the spelling of a number. All variants of a
	// flag must have the same type for them.
	if n := e.GetValue().GetNumberValue(); e.GetType() == flagspec.TypeFloat && n == math.Trunc(n) {
		s.Value = json.Number(strconv.FormatFloat(n, 'f', 1, 64))
	}
	// Some providers discard the value if the reason is DISABLED and return the application's
	// fallback, so disabling a flag could turn its feature on.
	if s.Reason == flags.ReasonDisabled {
		s.Reason, s.Metadata.Disabled = flags.ReasonStatic, true
	}
	return s
}

// fail responds with an error. key is nil for a bulk request.
func (h *Handler) fail(w http.ResponseWriter, r *http.Request, key *string, err error) {
	body := status.NewBody(status.FromGRPC(err), "")
	e := body.Fault()
	code, f := status.HTTP(e.Kind), failure{Key: key, Code: codeGeneral, Details: e.Text()}
	switch {
	case key != nil && (e.Kind == fault.NotFound || e.Field == "name"): // no flag has an invalid name
		code, f.Code, f.Details = http.StatusNotFound, codeFlagNotFound, strings.TrimPrefix(f.Details, "name: ")
	case e.Field == fieldBody:
		f.Code = codeParseError
	case e.Field == fieldContext:
		f.Code = codeInvalidContext
	case e.Kind == fault.TooLarge, e.Kind == fault.NotFound:
		code = http.StatusBadRequest // providers show the details only for the statuses of the protocol
	case code == http.StatusUnauthorized:
		w.Header().Set("WWW-Authenticate", h.Challenge(r))
	}
	if body.RetryAfterSeconds > 0 {
		w.Header().Set("Retry-After", strconv.FormatInt(body.RetryAfterSeconds, 10))
	}
	writeJSON(w, code, f)
}

func writeJSON(w http.ResponseWriter, code int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	_ = json.NewEncoder(w).Encode(body) // fails only if the client has gone
}

// writeIfChanged responds with a body, or with 304 if the client already has it. The ETag is a hash
// of the body, so it covers the context and the caller's permissions, and is the same on all nodes.
func writeIfChanged(w http.ResponseWriter, r *http.Request, body any) error {
	data, err := json.Marshal(body)
	if err != nil {
		return err
	}
	sum := sha256.Sum256(data)
	tag := hex.EncodeToString(sum[:16])
	w.Header().Set("ETag", `"`+tag+`"`)
	for held := range strings.SplitSeq(strings.Join(r.Header.Values("If-None-Match"), ","), ",") {
		if strings.Trim(strings.TrimPrefix(strings.TrimSpace(held), "W/"), `"`) == tag {
			w.WriteHeader(http.StatusNotModified)
			return nil
		}
	}
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(append(data, '\n')) // fails only if the client has gone
	return nil
}
