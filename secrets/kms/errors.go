package kms

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"net/url"
	"strings"

	"github.com/hashicorp/vault/api"

	"supercluster/internal/base/fault"
)

// explain converts an error of the Vault client.
func (t *Transit) explain(err error, token string) error {
	if err == nil {
		return nil
	}
	var response *api.ResponseError
	if errors.As(err, &response) {
		return t.rejected(response, token)
	}
	var request *url.Error
	if errors.As(err, &request) {
		err = request.Err
	}
	var unverified *tls.CertificateVerificationError
	switch {
	case errors.As(err, &unverified):
		return fault.New(fault.Unavailable, "cannot verify the KMS at %s: %v", t.cfg.Address, unverified.Err).WithHint("set secrets.kms.ca to the CA of its certificate")
	case errors.Is(err, context.DeadlineExceeded):
		return fault.New(fault.Unavailable, "the KMS at %s did not respond in time", t.cfg.Address).WithHint("check the KMS and the network; the node retries by itself")
	default:
		return fault.New(fault.Unavailable, "cannot reach the KMS at %s: %.200s", t.cfg.Address, strings.ReplaceAll(err.Error(), token, "TOKEN")).
			WithHint("check the KMS and secrets.kms.address; the node retries by itself")
	}
}

func (t *Transit) rejected(response *api.ResponseError, token string) error {
	why := http.StatusText(response.StatusCode)
	if !response.RawError && len(response.Errors) > 0 { // any other body may echo the request
		why = strings.Join(strings.Fields(strings.ReplaceAll(strings.Join(response.Errors, "; "), token, "TOKEN")), " ")
	}
	e := fault.New(fault.Unavailable, "the KMS at %s responded with status %d: %.200s", t.cfg.Address, response.StatusCode, why)
	switch code := response.StatusCode; {
	case code == http.StatusForbidden:
		return e.WithHint("put a valid token into %s; its policy must allow update on %s/encrypt/%s and %[2]s/decrypt/%[3]s, and the key must exist", t.cfg.TokenFile, t.cfg.Mount, t.cfg.Key)
	case code < http.StatusInternalServerError:
		return e.WithHint("check secrets.kms.mount and secrets.kms.key, and that the key still has the version that encrypted the master key")
	default:
		return e.WithHint("start or unseal the KMS; the node retries by itself")
	}
}
