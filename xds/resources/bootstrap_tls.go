package resources

import "slices"

// ProxyALPN is a protocol that proxies offer and servers never select. It lets a server tell a proxy from an API client
// before the expensive part of a TLS handshake.
const ProxyALPN = "supercluster-proxy"

// upstreamTLS returns the configuration of TLS to the servers. Their certificate must be valid for one of the
// listed hosts.
func upstreamTLS(addresses []address, tls *TLS) object {
	var names []any
	var seen []string
	for _, a := range addresses {
		if slices.Contains(seen, a.host) {
			continue
		}
		seen = append(seen, a.host)
		kind := "DNS"
		if a.ip() {
			kind = "IP_ADDRESS"
		}
		names = append(names, object{"san_type": kind, "matcher": object{"exact": a.host}})
	}
	context := object{
		"@type": "type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.UpstreamTlsContext",
		"common_tls_context": object{
			"alpn_protocols": []any{"h2", ProxyALPN},
			// The servers accept only TLS 1.3. As a client, Envoy offers at most 1.2 by default.
			"tls_params": object{"tls_maximum_protocol_version": "TLSv1_3"},
			"validation_context": object{
				"trusted_ca":                    object{"filename": tls.CA},
				"match_typed_subject_alt_names": names,
			},
		},
	}
	if tls.Cert != "" {
		context["common_tls_context"].(object)["tls_certificates"] = []any{object{
			"certificate_chain": object{"filename": tls.Cert},
			"private_key":       object{"filename": tls.Key},
		}}
	}
	if len(seen) == 1 && !addresses[0].ip() {
		context["sni"] = seen[0]
	}
	return object{"name": "envoy.transport_sockets.tls", "typed_config": context}
}

// TLSSecrets has the paths of the files with the results of ServerCASecret and ClientCertificateSecret. The zero value has no effect.
type TLSSecrets struct{ CA, Certificate string }

const caSecret, certificateSecret = "supercluster:ca", "supercluster:certificate"

// ServerCASecret returns the content of the file that TLSSecrets.CA names.
func ServerCASecret(ca []byte) ([]byte, error) {
	return secretFile(caSecret, "validation_context", object{"trusted_ca": object{"inline_bytes": ca}})
}

// ClientCertificateSecret returns the content of the file that TLSSecrets.Certificate names.
func ClientCertificateSecret(chain, key []byte) ([]byte, error) {
	return secretFile(certificateSecret, "tls_certificate", object{
		"certificate_chain": object{"inline_bytes": chain}, "private_key": object{"inline_bytes": key},
	})
}

// use makes a cluster of servers take its CA and its certificate from the secrets, if it has any.
func (s TLSSecrets) use(cluster object) {
	socket, secure := cluster["transport_socket"].(object)
	if !secure || s == (TLSSecrets{}) {
		return
	}
	common := socket["typed_config"].(object)["common_tls_context"].(object)
	validation := common["validation_context"].(object)
	delete(validation, "trusted_ca")
	delete(common, "validation_context")
	common["combined_validation_context"] = object{
		"default_validation_context": validation, "validation_context_sds_secret_config": secretFromFile(caSecret, s.CA),
	}
	if common["tls_certificates"] != nil {
		delete(common, "tls_certificates")
		common["tls_certificate_sds_secret_configs"] = []any{secretFromFile(certificateSecret, s.Certificate)}
	}
}
