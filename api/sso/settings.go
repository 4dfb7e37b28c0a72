package sso

import (
	"cmp"
	"crypto/x509"
	"encoding/pem"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/auth/oidc"
	"supercluster/internal/base/fault"
	"supercluster/registry/policy"
	"supercluster/registry/valid"
)

// The defaults and limits of an issuer.
const (
	maxTokenTTL     = 12 * time.Hour
	machineTokenTTL = time.Hour
	defaultRedirect = "http://127.0.0.1/callback"
	maxEntries      = 16
	maxText         = 512
	maxPEM          = 32 << 10
)

// sharedIssuers maps issuers that sign JWTs with any audience for any customer to a claim that
// identifies the customer.
var sharedIssuers = map[string]string{
	"https://token.actions.githubusercontent.com": "repository_owner_id",
	"https://gitlab.com":                          "namespace_id",
	"https://agent.buildkite.com":                 "organization_slug",
}

// normalize validates an issuer and returns a copy with the defaults filled in.
func normalize(given *pb.Issuer) (*pb.Issuer, error) {
	i := proto.CloneOf(given)
	i.Type = cmp.Or(i.GetType(), pb.IssuerType_ISSUER_TYPE_OIDC)
	if len(i.ProtoReflect().GetUnknown()) > 0 {
		return nil, fault.Field("issuer", "has settings that this server does not support").WithHint("upgrade the server")
	}
	ttl := machineTokenTTL
	if i.GetClientId() != "" {
		ttl = maxTokenTTL
	}
	if err := cmp.Or(
		valid.Label("issuer.name", i.GetName()), checkKeySource(i), normalizeCA(i), checkAudiences(i), normalizeClient(i),
		normalizeClaims(i), checkAlgorithms(i.GetAlgorithms()), valid.Duration("issuer.token_ttl", &i.TokenTtl, ttl, time.Second, maxTokenTTL),
	); err != nil {
		return nil, err
	}
	return i, nil
}

func checkKeySource(i *pb.Issuer) error {
	if err := cmp.Or(checkText("issuer.url", i.GetUrl()), valid.Line("issuer.jwks_url", i.GetJwksUrl(), maxText)); err != nil {
		return err
	}
	discovered := i.GetKeys() == "" && i.GetJwksUrl() == "" || i.GetClientId() != ""
	switch {
	case discovered && (!policy.IsHTTPS(i.GetUrl()) || strings.Contains(i.GetUrl(), "?")):
		return fault.Field("issuer.url", "must be an https URL without credentials, a query or a fragment").
			WithHint("for an issuer without discovery, specify its public keys or the URL of its key set")
	case strings.Contains(i.GetUrl(), "/.well-known/"):
		return fault.Field("issuer.url", "must be the value of the iss claim").WithHint("remove /.well-known/ and everything after it")
	case i.GetJwksUrl() != "" && !policy.IsHTTPS(i.GetJwksUrl()):
		return fault.Field("issuer.jwks_url", "must be an https URL without credentials or a fragment")
	case i.GetKeys() == "":
		return nil
	case i.GetJwksUrl() != "":
		return fault.Field("issuer.keys", "cannot be combined with jwks_url").WithHint("specify one source of keys")
	case i.GetCa() != "" && i.GetClientId() == "":
		return fault.Field("issuer.ca", "has no effect, because an issuer with static keys is never contacted")
	case len(i.GetKeys()) > maxPEM:
		return fault.Oversized("issuer.keys", "a key set", len(i.GetKeys()), maxPEM)
	}
	_, err := oidc.ParseKeys("issuer.keys", i.GetKeys())
	return err
}

func normalizeCA(i *pb.Issuer) error {
	if i.GetCa() == "" {
		return nil
	}
	if len(i.GetCa()) > maxPEM {
		return fault.Oversized("issuer.ca", "a list of certificates", len(i.GetCa()), maxPEM)
	}
	text, err := valid.PEM("issuer.ca", i.GetCa())
	if err != nil {
		return err
	}
	// Anyone can read the CA of a login provider, so only the certificates are kept.
	i.Ca = ""
	for block, rest := pem.Decode([]byte(text)); block != nil; block, rest = pem.Decode(rest) {
		if _, err := x509.ParseCertificate(block.Bytes); err != nil || block.Type != "CERTIFICATE" {
			return fault.Field("issuer.ca", "must contain only certificates, but has a block of type %s that is not one", valid.Quote(block.Type))
		}
		i.Ca += string(pem.EncodeToMemory(block))
	}
	if i.GetCa() == "" {
		return fault.Field("issuer.ca", "contains no PEM certificate")
	}
	return nil
}

func checkAudiences(i *pb.Issuer) error {
	if len(i.GetAudiences()) == 0 {
		return fault.Field("issuer.audiences", "is required, so that JWTs for other services are rejected").WithHint("choose a value that identifies this region")
	}
	return checkTexts("issuer.audiences", i.GetAudiences())
}

func normalizeClient(i *pb.Issuer) error {
	if i.GetClientId() == "" {
		if i.GetPublicClientSecret() != "" || len(i.GetScopes()) > 0 || i.GetRedirectUrl() != "" {
			return fault.Field("issuer.client_id", "is required with scopes, a redirect URL or a client secret, which apply to interactive logins")
		}
		return nil
	}
	switch {
	case i.GetType() == pb.IssuerType_ISSUER_TYPE_KUBERNETES:
		return fault.Field("issuer.client_id", "is not valid for a Kubernetes cluster, which has no interactive login")
	case !slices.Contains(i.GetAudiences(), i.GetClientId()):
		return fault.Field("issuer.audiences", "must include the client ID, which is the audience of ID tokens")
	case len(i.GetPublicClientSecret()) > maxText:
		return fault.Oversized("issuer.public_client_secret", "a client secret", len(i.GetPublicClientSecret()), maxText)
	case strings.Contains(strings.Join(i.GetScopes(), ""), " "):
		return fault.Field("issuer.scopes", "a scope must not contain spaces").WithHint("specify each scope separately")
	}
	i.RedirectUrl = cmp.Or(i.GetRedirectUrl(), defaultRedirect)
	_, err := oidc.ParseLoopbackRedirect("issuer.redirect_url", i.GetRedirectUrl())
	return cmp.Or(err, checkText("issuer.redirect_url", i.GetRedirectUrl()), checkTexts("issuer.scopes", i.GetScopes()))
}

func normalizeClaims(i *pb.Issuer) error {
	if err := checkRequiredClaims(i); err != nil {
		return err
	}
	if i.GetType() == pb.IssuerType_ISSUER_TYPE_KUBERNETES {
		if i.GetUserClaim() != "" || i.GetGroupsClaim() != "" {
			return fault.Field("issuer.type", "a Kubernetes cluster has no user or groups claim, because its tokens identify a service account")
		}
		return nil
	}
	i.UserClaim, i.GroupsClaim = cmp.Or(i.GetUserClaim(), "sub"), cmp.Or(i.GetGroupsClaim(), "groups")
	return cmp.Or(checkText("issuer.user_claim", i.GetUserClaim()), checkText("issuer.groups_claim", i.GetGroupsClaim()))
}

func checkRequiredClaims(i *pb.Issuer) error {
	const field = "issuer.required_claims"
	required := i.GetRequiredClaims()
	if len(required) > maxEntries {
		return fault.Field(field, "has %d entries; the limit is %d", len(required), maxEntries)
	}
	restricted := false
	for _, name := range slices.Sorted(maps.Keys(required)) {
		value := required[name]
		if err := cmp.Or(checkText(field, name), checkText(field+"["+valid.Quote(name)+"]", value)); err != nil {
			return err
		}
		if strings.Contains(strings.TrimSuffix(value, "*"), "*") {
			return fault.Field(field, "%s has a * that is not at the end", valid.Quote(value)).WithHint("a * is only valid as the last character")
		}
		restricted = restricted || value != "*"
	}
	if claim := sharedIssuers[i.GetUrl()]; claim != "" && !restricted {
		return fault.Field(field, "is required, because %s signs JWTs for all its customers", i.GetUrl()).
			WithHint("require a claim that identifies your organization, such as %s", claim)
	}
	return nil
}

func checkAlgorithms(names []string) error {
	for _, name := range names {
		if !slices.Contains(oidc.Algorithms(), name) {
			return fault.Field("issuer.algorithms", "%s is not a supported public-key algorithm", valid.Quote(name)).
				WithHint("use one of %s", strings.Join(oidc.Algorithms(), ", "))
		}
	}
	return checkTexts("issuer.algorithms", names)
}

func checkTexts(field string, texts []string) error {
	if len(texts) > maxEntries {
		return fault.Field(field, "has %d entries; the limit is %d", len(texts), maxEntries)
	}
	for n, text := range texts {
		if err := checkText(valid.Indexed(field, n), text); err != nil {
			return err
		}
	}
	return nil
}

// checkText checks a value that is compared with a part of a JWT.
func checkText(field, text string) error {
	switch {
	case text == "":
		return fault.Field(field, "must not be empty")
	case text != strings.TrimSpace(text):
		return fault.Field(field, "%s begins or ends with white space", valid.Quote(text))
	}
	return valid.Line(field, text, maxText)
}
