package rotation

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"strings"
	"time"
	"unicode/utf8"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/textfile"
	"supercluster/internal/security/dialguard"
	"supercluster/internal/security/signedhook"
	"supercluster/registry"
	"supercluster/registry/secretspec"
)

// maxResponse bounds the header of a response, and separately its body.
const maxResponse = 64 << 10

// The steps that an endpoint is asked to take.
const (
	stepInstall = "install"
	stepRetire  = "retire"
)

// hookRequest is the body of a request to an endpoint.
type hookRequest struct {
	Step       string `json:"step"`
	RotationID string `json:"rotation_id,omitempty"`
	Tenant     string `json:"tenant"`
	Namespace  string `json:"namespace"`
	Name       string `json:"name"`
	// Version is the version to retire.
	Version uint64            `json:"version,omitempty"`
	Fields  map[string]string `json:"fields,omitempty"`
	Current map[string]string `json:"current,omitempty"`
}

// endpoint calls the endpoint of a secret. It uses a transport directly, so it follows no redirects,
// and it uses no proxy, which would bypass the address filter.
type endpoint struct {
	settings  *pb.WebhookRotation
	ref       registry.Ref
	agent     string
	key       []byte
	transport *http.Transport
	// silent is set once a request has had no response.
	silent bool
}

func (j *job) openEndpoint(ctx context.Context) (*endpoint, error) {
	if j.endpoint != nil {
		return j.endpoint, nil
	}
	settings := j.began.GetRotation().GetWebhook()
	name, field := secretspec.SplitReference(settings.GetSigningSecret())
	values, err := j.referenced(ctx, "signing_secret", name, field)
	if err != nil {
		return nil, err
	}
	key, err := registry.WebhookKey("signing_secret", values[field])
	if err != nil {
		return nil, failed("%s", fault.TextOf(err))
	}
	if err := j.auditRead(ctx, j.ref); err != nil { // the requests contain its values
		return nil, err
	}
	plain := !strings.HasPrefix(strings.ToLower(settings.GetUrl()), "https:")
	j.endpoint = &endpoint{settings: settings, ref: j.ref, agent: "supercluster/" + j.cfg.Version, key: key, transport: &http.Transport{
		DialContext: j.dialer(plain).DialContext, TLSClientConfig: dialguard.TLSConfig(settings.GetCa()), TLSHandshakeTimeout: settings.GetTimeout().AsDuration(),
		MaxResponseHeaderBytes: maxResponse, DisableCompression: true, DisableKeepAlives: true,
	}}
	return j.endpoint, nil
}

func (e *endpoint) install(ctx context.Context, a *attempt, current *pb.SecretValue) error {
	body, err := e.call(ctx, &hookRequest{Step: stepInstall, RotationID: a.ID, Fields: merged(current, a.Fields).GetFields(), Current: current.GetFields()})
	if err != nil {
		return err
	}
	returned, err := returnedFields(body)
	if err != nil {
		return err
	}
	a.Fields = maps.Clone(a.Fields)
	maps.Copy(a.Fields, returned)
	if secretspec.CheckValue(merged(current, a.Fields)) != nil { // its error may quote the response
		return failed("the endpoint returned an invalid field name, or more than a secret can hold")
	}
	return nil
}

// returnedFields parses the response to an install step. Anything unexpected is an error, because
// the proposed password may not work if the endpoint meant to replace it.
func returnedFields(body []byte) (map[string]string, error) {
	if len(body) > maxResponse {
		return nil, failed("the response of the endpoint exceeds %s", fault.Size(maxResponse))
	}
	if body = bytes.TrimSpace(textfile.Decode(body)); len(body) == 0 {
		return nil, nil
	}
	invalid := failed("the response of the endpoint is not valid").WithHint(`respond with no body, or with {"fields": {"NAME": "TEXT"}}`)
	var response struct {
		Fields map[string]*string `json:"fields"`
	}
	decoder := json.NewDecoder(bytes.NewReader(body))
	decoder.DisallowUnknownFields()
	if !utf8.Valid(body) || decoder.Decode(&response) != nil || decoder.InputOffset() != int64(len(body)) {
		return nil, invalid
	}
	fields := map[string]string{}
	for name, text := range response.Fields {
		if text == nil {
			return nil, invalid
		}
		fields[name] = *text
	}
	return fields, nil
}

// call sends a request, and returns the body of a successful install step.
func (e *endpoint) call(ctx context.Context, r *hookRequest) ([]byte, error) {
	timeout := e.settings.GetTimeout().AsDuration()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	r.Tenant, r.Namespace, r.Name = e.ref.Tenant, e.ref.Namespace, e.ref.Name
	body, _ := json.Marshal(r) // strings always encode
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, e.settings.GetUrl(), bytes.NewReader(body))
	if err != nil {
		return nil, failed("the URL of the endpoint is not valid")
	}
	req.Header = http.Header{"Content-Type": {"application/json"}, "User-Agent": {e.agent}}
	// Each request has an ID of its own. An endpoint that skipped a repeated install step as a
	// duplicate would not return its fields again.
	signedhook.Sign(req.Header, r.Step+"_"+newID(), body, time.Now(), e.key)
	noResponse := func(err error) error {
		if e.silent = true; ctx.Err() != nil {
			return failed("the %s step failed: the endpoint did not respond within %v", r.Step, timeout)
		}
		return failed("the %s step failed: %s", r.Step, signedhook.Describe(err))
	}
	resp, err := e.transport.RoundTrip(req)
	if err != nil {
		return nil, noResponse(err)
	}
	defer resp.Body.Close()
	if problem := signedhook.Rejection(resp.StatusCode); problem != "" {
		return nil, failed("the %s step failed: %s", r.Step, problem)
	}
	if resp.StatusCode == http.StatusAccepted {
		return nil, failed("the %s step is not complete: the endpoint responded with 202 Accepted", r.Step)
	}
	if r.Step != stepInstall {
		return nil, nil
	}
	if body, err = io.ReadAll(io.LimitReader(resp.Body, maxResponse+1)); err != nil {
		return nil, noResponse(err)
	}
	return body, nil
}

// retireAtEndpoint has the endpoint revoke the credentials that have ended. One that it rejects does
// not hold up the others.
func (j *job) retireAtEndpoint(ctx context.Context) (l *ledger, failure error) {
	if l, failure = j.readLedger(ctx); failure != nil {
		return nil, failure
	}
	stopped := false
	send := func(r *hookRequest) bool {
		if stopped {
			return false
		}
		e, err := j.openEndpoint(ctx)
		if err == nil {
			_, err = e.call(ctx, r)
		}
		failure, stopped = cmp.Or(failure, err), err != nil && (e == nil || e.silent)
		return err == nil
	}
	now := time.Now()
	for _, c := range l.credentials {
		switch {
		case c.outcome == postponed:
		case !c.ended(now):
			c.outcome = valid
		case c.value == nil && c.rotationID == "":
			c.outcome = foreign // nothing is left to identify it by
		case send(&hookRequest{Step: stepRetire, RotationID: c.rotationID, Version: c.versions[0].GetVersion(), Fields: c.value.GetFields()}):
			c.outcome = revoked
		}
	}
	for _, id := range l.abandoned {
		if send(&hookRequest{Step: stepRetire, RotationID: id}) {
			l.discarded = append(l.discarded, id)
		}
	}
	return l, failure
}
