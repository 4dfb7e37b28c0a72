package resources

import (
	"encoding/json"
	"strings"

	// protojson resolves the @type of these extensions.
	_ "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/credential_injector/v3"
	_ "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
	_ "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/upstream_codec/v3"
	_ "github.com/envoyproxy/go-control-plane/envoy/extensions/http/injected_credentials/generic/v3"

	"supercluster/internal/base/fault"
)

// Token is the bearer token that a client sends to the servers. Exactly one field is set.
type Token struct {
	// Value is the token itself, which becomes part of the bootstrap.
	Value string
	// File is the path of a file with the token, on the client's machine.
	File string
	// Secret is the path of a file with the result of TokenSecret. Envoy reads it again whenever it is
	// replaced by renaming.
	Secret string
}

func (t *Token) validate() error {
	switch {
	case t == nil, t.Secret != "" && t.Value == "" && t.File == "":
		return nil
	case (t.Value == "") == (t.File == ""):
		return fault.Field("token", "requires either a value or a file")
	case strings.ContainsFunc(t.Value, func(r rune) bool { return r <= ' ' || r > '~' }):
		return fault.Field("token", "must be one word of printable ASCII characters")
	case strings.ContainsFunc(t.File, func(r rune) bool { return r < ' ' }):
		return fault.Field("token", "the path must not contain control characters")
	}
	return nil
}

const (
	extensionTypes = "type.googleapis.com/envoy.extensions."
	// tokenSecret is the name of the static secret with the token. The name of a secret from the
	// servers never has a colon.
	tokenSecret = "supercluster:token"
)

// send makes Envoy add the token to every call to the servers. The filters belong to their cluster,
// so they also cover the calls that xDS resources configure, and those resources contain no token.
//
// The token is a static secret, which Envoy reads at startup and redacts in its admin interface. A
// Lua filter could read the file again, but one on the ADS stream crashes Envoy when it exits.
func (t *Token) send(staticResources, cluster object) {
	if t == nil {
		return
	}
	secret := object{"inline_string": "Bearer " + t.Value}
	credential := object{"name": tokenSecret}
	if t.Secret != "" {
		credential = secretFromFile(tokenSecret, t.Secret)
	}
	filters := []any{upstreamFilter("credential_injector", "CredentialInjector", object{
		"overwrite": true,
		"credential": object{"name": "envoy.http.injected_credentials.generic", "typed_config": object{
			"@type": extensionTypes + "http.injected_credentials.generic.v3.Generic", "credential": credential,
		}},
	})}
	if t.File != "" {
		secret = object{"filename": t.File}
		header := object{"header": object{"key": "authorization", "value": bearerOfFile}, "append_action": "OVERWRITE_IF_EXISTS_OR_ADD"}
		filters = append(filters, upstreamFilter("header_mutation", "HeaderMutation", object{
			"mutations": object{"request_mutations": []any{object{"append": header}}},
		}))
	}
	if t.Secret == "" {
		staticResources["secrets"] = []any{object{"name": tokenSecret, "generic_secret": object{"secret": secret}}}
	}
	options := cluster["typed_extension_protocol_options"].(object)[httpOptionsName].(object)
	options["http_filters"] = append(filters, upstreamFilter("upstream_codec", "UpstreamCodec", object{}))
}

// TokenSecret returns the content of the file that Token.Secret names.
func TokenSecret(token string) ([]byte, error) {
	if err := (&Token{Value: token}).validate(); err != nil {
		return nil, err
	}
	return secretFile(tokenSecret, "generic_secret", object{"secret": object{"inline_string": "Bearer " + token}})
}

// secretFromFile refers to the secret in a file, which Envoy reads again whenever it is replaced by renaming.
func secretFromFile(name, path string) object {
	return object{"name": name, "sds_config": object{"path_config_source": object{"path": path}, "resource_api_version": "V3"}}
}

// secretFile returns the content of such a file.
func secretFile(name, kind string, value object) ([]byte, error) {
	secret := object{"@type": extensionTypes + "transport_sockets.tls.v3.Secret", "name": name, kind: value}
	return json.Marshal(object{"resources": []any{secret}})
}

// bearerOfFile turns the content of a token file into a header, without a byte order mark or a newline.
const bearerOfFile = `Bearer %CEL(re.extract(request.headers['authorization'], '[!-~]+', r'\0'))%`

func upstreamFilter(name, message string, config object) object {
	config["@type"] = extensionTypes + "filters.http." + name + ".v3." + message
	return object{"name": "envoy.filters.http." + name, "typed_config": config}
}

// callCredentials returns the call_creds of a gRPC bootstrap, or nil without a token.
func (t *Token) callCredentials(tls *TLS) ([]any, error) {
	switch {
	case t == nil:
		return nil, nil
	case t.File == "":
		return nil, fault.Field("token", "a gRPC client can only send a JWT from a file")
	case tls == nil:
		return nil, fault.Field("token", "a gRPC client sends a token only over TLS, which the servers do not use")
	}
	return []any{object{"type": "jwt_token_file", "config": object{"jwt_token_file": t.File}}}, nil
}
